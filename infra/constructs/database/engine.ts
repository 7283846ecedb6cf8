import type { IClusterEngine, IInstanceEngine } from 'aws-cdk-lib/aws-rds';

/** A database engine that Relaybox runs on. */
export class Engine {
  /** PostgreSQL, on RDS or Aurora. */
  static readonly POSTGRES = new Engine('postgres', 5432, 'public');
  /** SQL Server, on RDS. */
  static readonly SQLSERVER = new Engine('sqlserver', 1433, 'dbo');

  /** Looks up an engine by name: `postgres` or `sqlserver`. */
  static of(name: string): Engine {
    const engine = [Engine.POSTGRES, Engine.SQLSERVER].find((known) => known.name === name);
    if (engine === undefined) throw new Error(`engine must be postgres or sqlserver, not ${name}`);
    return engine;
  }

  /** @internal The engine of a cluster or instance. Undefined if it was imported without one. */
  static ofDatabase(engine: IClusterEngine | IInstanceEngine | undefined): Engine | undefined {
    if (engine === undefined) return undefined;
    if (/postgres/i.test(engine.engineType)) return Engine.POSTGRES;
    if (/^sqlserver/i.test(engine.engineType)) return Engine.SQLSERVER;
    throw new Error(
      `Relaybox supports PostgreSQL and SQL Server, but this database's engine is ${engine.engineType}`,
    );
  }

  /** The name that `Engine.of` takes. */
  readonly name: 'postgres' | 'sqlserver';
  /** @internal The engine's standard port. */
  readonly defaultPort: number;
  /** @internal Where the library and the command line expect the tables, unless they are given a schema. */
  readonly defaultSchema: string;

  private constructor(name: 'postgres' | 'sqlserver', defaultPort: number, defaultSchema: string) {
    this.name = name;
    this.defaultPort = defaultPort;
    this.defaultSchema = defaultSchema;
  }
}
