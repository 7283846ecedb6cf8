import { App } from 'aws-cdk-lib';
import { trialWithFilter } from './subscription.ts';

trialWithFilter(new App());
