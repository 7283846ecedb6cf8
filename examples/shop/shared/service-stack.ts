import { aws_events as events, Stack, aws_events_targets as targets } from 'aws-cdk-lib';
import type { Construct } from 'constructs';
import { Database, Destination, Relaybox } from 'relaybox/cdk';
import type { PlatformStack } from './platform-stack.ts';

export interface ServiceProps {
  readonly platform: PlatformStack;
  /** The service's `source`, and the name of its database and its folder. */
  readonly name: string;
  /** The service that it listens to, and the messages that it takes. */
  readonly receives: { readonly source: string; readonly messageTypes: string[] };
}

/** What each service has: a Relaybox in its own database, a rule that feeds its inbox, and its own migrations. */
export class ServiceStack extends Stack {
  protected readonly relaybox: Relaybox;

  constructor(scope: Construct, id: string, { platform, name, receives }: ServiceProps) {
    super(scope, id);
    this.relaybox = new Relaybox(this, 'Relaybox', {
      source: name,
      database: Database.fromCluster(platform.cluster, { databaseName: name }),
      // In `public`, `drizzle-kit push` would offer to drop Relaybox's tables.
      tables: { schema: 'relaybox' },
      destinations: { events: Destination.eventBus(platform.bus, { keyed: false }) },
      inboxes: [{ source: receives.source }],
      // At low rates, X-Ray's traces are the largest part of a message's cost. See docs/cost.md.
      tracing: false,
      alarmTopic: platform.alarmTopic,
      monitoring: { notify: 'causes' },
    });
    new events.Rule(this, `From-${receives.source}`, {
      eventBus: platform.bus,
      eventPattern: { source: [receives.source], detailType: receives.messageTypes },
      targets: this.relaybox.ingests.map(({ queue }) => new targets.SqsQueue(queue)),
    });
    this.relaybox.addMigration('Tables', { folder: `${name}/drizzle` });
  }
}
