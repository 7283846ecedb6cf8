import { App } from 'aws-cdk-lib';
import { laptop } from './laptop/settings.ts';
import { BillingStack } from './stack.ts';

const app = new App();
const props = process.argv.includes('--laptop')
  ? laptop
  : { paymentsUrl: app.node.getContext('paymentsUrl') };
new BillingStack(app, 'Billing', props);
