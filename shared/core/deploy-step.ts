/** The key of a `DeployStep` in a trigger's metadata. The construct writes it, and `relaybox local` reads it. */
export const DEPLOY_STEP = 'relaybox:step';

/** What a trigger of `addMigration` runs. */
export interface DeployStep {
  /** Relaybox's first run, or a migration of the application. */
  readonly kind: 'first' | 'own';
  /** The folder in the function's bundle, as a path from the directory of the synth. */
  readonly folder?: string;
}

/** The type of the custom resource that revokes the roles which leave `logins.roles`. */
export const LISTED_ROLES = 'Custom::RelayboxRoles';
