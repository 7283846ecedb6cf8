import { aws_chatbot as chatbot, type Stack, aws_sns as sns } from 'aws-cdk-lib';
import { EmailSubscription } from 'aws-cdk-lib/aws-sns-subscriptions';
import { expect, test } from 'vitest';
import { part, relayboxIn, synthProblems } from '../../support/infra/checked-app.ts';

const WARNING = 'relaybox:no-alarm-subscriber';

function problems(topicIn: (stack: Stack) => sns.ITopic, then: (topic: sns.ITopic) => unknown = () => {}) {
  const parts = part();
  const alarmTopic = topicIn(parts.stack);
  relayboxIn(parts, { alarmTopic, monitoring: 'essential' });
  then(alarmTopic);
  return synthProblems(parts);
}

const own = (stack: Stack) => new sns.Topic(stack, 'Alarms');

test('an alarm topic of the app gets a warning until it has a subscriber', () => {
  expect(problems(own)).toContain(WARNING);
  expect(problems(own, (topic) => topic.addSubscription(new EmailSubscription('a@example.com')))).toBe('');
});

test('a chat channel counts as a subscriber', () => {
  const channel = { slackChannelConfigurationName: 'on-call', slackWorkspaceId: 'T1', slackChannelId: 'C1' };
  const toChat = (topic: sns.ITopic) =>
    new chatbot.SlackChannelConfiguration(topic.stack, 'Chat', { ...channel, notificationTopics: [topic] });
  expect(problems(own, toChat)).toBe('');
});

test("an imported topic's subscribers are not known, so it gets no such warning", () => {
  const imported = (stack: Stack) =>
    sns.Topic.fromTopicArn(stack, 'Alarms', stack.formatArn({ service: 'sns', resource: 'alarms' }));
  expect(problems(imported)).not.toMatch(/no-alarm-subscriber|Validation failed/);
});
