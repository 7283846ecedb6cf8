import { App, Duration, aws_lambda as lambda, Stack, aws_secretsmanager as secrets } from 'aws-cdk-lib';
import { Database, Destination, handlerCode, Relaybox } from 'relaybox/cdk';

const stack = new Stack(new App(), 'Shop');
const login = secrets.Secret.fromSecretNameV2(stack, 'Login', 'login');
const relaybox = new Relaybox(stack, 'Relaybox', {
  source: 'shop',
  database: Database.fromSecret(login, { hostname: 'db.invalid', databaseName: 'app', maxConnections: 500 }),
  destinations: { orders: Destination.inbox() },
});
relaybox.addHandler('WriteInvoice', { messageType: 'order.placed', entry: 'functions.mjs' });

const placeOrder = new lambda.Function(stack, 'PlaceOrder', {
  code: handlerCode('functions.mjs'),
  handler: 'index.placeOrder',
  runtime: lambda.Runtime.NODEJS_24_X,
  timeout: Duration.seconds(60),
});
relaybox.grantProduce(placeOrder, { maxConcurrency: 10, connections: 1 });
