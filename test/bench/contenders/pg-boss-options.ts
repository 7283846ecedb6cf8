/** In a file of its own, so that a program that measures pg-boss loads no other contender. */
export const NO_BACKGROUND_WORK = {
  supervise: false,
  schedule: false,
  registerInstance: false,
  openTelemetry: { enabled: false },
};
