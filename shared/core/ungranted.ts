/**
 * `relaybox local` gives its database even to a function that lacks `grantProduce`, but not the names of the tables. A
 * migration would then create tables that no worker reads, so this advice replaces that one. Undefined elsewhere.
 */
export function ungrantedAdvice(): string | undefined {
  const name = process.env['RELAYBOX_LOCAL_UNGRANTED'];
  return name
    ? `Your stack does not tell ${name} where the tables are. Call grantProduce for it.`
    : undefined;
}
