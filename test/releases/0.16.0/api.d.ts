@@ 1,1840
declare function mikroOrmManager<EntityManager>(orm: {
  readonly em: {
    fork(): EntityManager;
  };
}, tx: PostgresTx): Promise<EntityManager>;
@@ 1841,66
  constructor(scope: Scope, engine: NestingEngine);
@@ 1908,341
declare function prismaOn<Client extends {
  $connect(): unknown;
}>(newClient: (pool: pg.Pool) => Client, tx: PostgresTx): Promise<Client>;
@@ 2249,475
    mikroOrmManager,
    prismaOn,
    sequelizeOn,
@@ 2724,468
declare type Scope = Pick<TransactionScope<unknown>, 'inTurn' | 'fail' | 'unfinished'>;
@@ 3192,33
  readonly locks?: boolean;
@@ 3225,3
declare function sequelizeOn<Instance extends {
  getQueryInterface(): object;
}>(sequelize: Instance, tx: PostgresTx): Promise<Instance>;
@@ 3228,432
  endEarly(statement: Promise<unknown>): void;
@@ 3660,4
  committed(): void;
@@ 3664,153