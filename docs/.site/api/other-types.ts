/**
 * You cannot import these types, but you meet them in the options and results of the exports.
 * @module other-types
 */
export type { OwnMigrationProps } from '../../../infra/constructs/migration/own-migrations.ts';
export type { ConnectionHost } from '../../../shared/engines/common/connection-settings.ts';
export type { WorkerState } from '../../../shared/host/worker.ts';
export type { Rate } from '../../../shared/inbox/store/store.ts';
export type { Ending } from '../../../shared/inbox/worker/options.ts';
export type { WithInboxStore, WithOutboxStore } from '../../../shared/lambda/own/stores.ts';
export type { GivenHandler, HandlerOf } from '../../../shared/lambda/transaction/bound-handler.ts';
export type { ReadMessage } from '../../../shared/message/envelope/read-message.ts';
export type { InboxMessageId } from '../../../shared/message/inbox-message.ts';
export type { RelayOptions } from '../../../shared/outbox/relay-options.ts';
export type { TestLogins } from '../../../shared/testing/logins-option.ts';
