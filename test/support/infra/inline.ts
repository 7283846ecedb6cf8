import { aws_lambda as lambda } from 'aws-cdk-lib';

/** Placeholder code for tests that never run the function. */
export const inline = lambda.Code.fromInline('export const handler = async () => undefined;');
