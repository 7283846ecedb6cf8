import { Annotations, Stage } from 'aws-cdk-lib';
import type * as sns from 'aws-cdk-lib/aws-sns';
import type { Construct } from 'constructs';
import { Templates } from '../facts/template.ts';
import { onEmulator } from './emulator.ts';

/** Each type of resource that can subscribe to a topic, and its property that names the topic. */
const SUBSCRIBERS = {
  'SNS::Subscription': 'TopicArn',
  'Chatbot::SlackChannelConfiguration': 'SnsTopicArns',
  'Chatbot::MicrosoftTeamsChannelConfiguration': 'SnsTopicArns',
};

/** Only a warning, because a person or another app may watch the alarms, or subscribe to the topic. */
export function warnOfUnheardAlarms(relaybox: Construct, topic: sns.ITopic | undefined): void {
  if (topic === undefined) {
    Annotations.of(relaybox).addWarningV2(
      'relaybox:no-alarm-topic',
      `The alarms in ${relaybox.node.path} will not notify anyone. Set alarmTopic, or acknowledge this warning if you monitor the alarms some other way.`,
    );
    return;
  }
  // The app may add its subscription after this call.
  relaybox.node.addValidation({
    validate() {
      if (onEmulator(relaybox) || mayHaveSubscriber(relaybox, topic)) return [];
      Annotations.of(relaybox).addWarningV2(
        'relaybox:no-alarm-subscriber',
        `The alarm topic ${topic.node.path} has no subscriber in this app, so the alarms may not notify anyone. Call its addSubscription (in the ready-made app, set relaybox:alarmEmail or relaybox:alarmTopicArn). If you subscribe to it elsewhere, acknowledge this warning.`,
      );
      return [];
    },
  });
}

function mayHaveSubscriber(relaybox: Construct, topic: sns.ITopic): boolean {
  if (Stage.of(topic) !== Stage.of(relaybox)) return true;
  const templates = new Templates(relaybox);
  const defined = templates.of(topic);
  if (defined === undefined || defined.list('Subscription').length > 0) return true;
  return Object.entries(SUBSCRIBERS).some(([type, property]) => defined.referrers(type, property).length > 0);
}
