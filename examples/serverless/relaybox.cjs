// serverless.yml can read a stack's output, but cannot parse it as JSON.
function parsed(output) {
  return async ({ resolveVariable }) => JSON.parse(await resolveVariable(`cf:orders-relaybox.${output}`));
}

module.exports = { api: parsed('ApiEnvironment'), invoices: parsed('InvoicesEnvironment') };
