import * as lambda from 'aws-cdk-lib/aws-lambda';
import type { Relaybox } from '../../../infra/index.ts';
import { inline as code } from './inline.ts';

export function addHandlers(relaybox: Relaybox, functions: number, typesEach = 1): void {
  for (let n = 0; n < functions; n++) {
    const messageTypes = Array.from(
      { length: typesEach },
      (_, type) => `com.example.orders.something-happened.${n}.${type}`,
    );
    relaybox.addHandler(`Handler${n}`, { messageTypes, code });
  }
}

/** Two handlers, two consumers and one producer. */
export function addSmallSystem(relaybox: Relaybox): void {
  addHandlers(relaybox, 2);
  for (const consumer of ['emails', 'audit'])
    relaybox.addConsumer(consumer, { consumer, source: 'payments', code });
  const props = {
    code,
    handler: 'index.handler',
    runtime: lambda.Runtime.NODEJS_24_X,
    ...relaybox.network.placement,
  };
  relaybox.grantProduce(new lambda.Function(relaybox, 'Producer', props), {
    maxConcurrency: 10,
    connections: 2,
  });
}
