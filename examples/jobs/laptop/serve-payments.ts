import { Payments } from './payments.ts';
import { paymentsPort } from './settings.ts';

console.log(`The payment service is at ${await new Payments().start(paymentsPort)}`);
