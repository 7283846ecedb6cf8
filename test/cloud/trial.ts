import type pg from 'pg';
import type { Aws, Fields } from './aws.ts';
import { Deployment } from './deploy.ts';
import { Operator } from './operator.ts';
import { Orders } from './orders.ts';
import type { Programs } from './programs.ts';
import { Stack } from './stack.ts';
import type { Stage } from './stage.ts';
import { must } from './steps.ts';

/** What the steps work with. */
export interface Trial {
  readonly aws: Aws;
  readonly programs: Programs;
  readonly settings: Fields;
  readonly stack: Stack;
  readonly deployment: Deployment;
  readonly operator: Operator;
  readonly orders: Orders;
  /** Throws on AWS. */
  pool(): pg.Pool;
}

export function trialOn({ aws, stackName, settings, database }: Stage, programs: Programs): Trial {
  const deployment = new Deployment(programs, { ...settings, stackName });
  const operator = new Operator(aws, programs, deployment);
  const pool = () => {
    must(database !== undefined, 'This step needs a route to the database.');
    return database.pool;
  };
  const stack = new Stack(aws, stackName);
  return { aws, programs, settings, stack, deployment, operator, orders: new Orders(operator), pool };
}
