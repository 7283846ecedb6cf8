import { aws_sns as sns, aws_sns_subscriptions as subscriptions } from 'aws-cdk-lib';
import type { Construct } from 'constructs';

/** A topic with a subscriber, so that the synth has no warning about it. */
export function alarmTopicIn(scope: Construct, props: sns.TopicProps = {}): sns.Topic {
  const topic = new sns.Topic(scope, 'Alarms', props);
  topic.addSubscription(new subscriptions.EmailSubscription('on-call@example.com'));
  return topic;
}
