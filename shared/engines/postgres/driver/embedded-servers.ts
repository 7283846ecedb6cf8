/** What an embedded server's connections use in place of pg's variables, such as PGOPTIONS. */
export interface EmbeddedSettings {
  readonly options: string;
  readonly sslnegotiation: 'postgres';
}

/** The servers that this process has started for a test or a local run, by `host:port`. */
export const embeddedServers = new Map<string, () => EmbeddedSettings>();
