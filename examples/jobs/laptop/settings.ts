export const paymentsPort = Number(process.env.PAYMENTS_PORT ?? 3001);

/** The stack's props under `relaybox local`. */
export const laptop = {
  paymentsUrl: `http://127.0.0.1:${paymentsPort}`,
  webhookSecret: 'only-for-the-laptop',
  remindAfterSeconds: 20,
};
