/** A handler that writes the application's row `order`, and then its message's id and its own process id. */
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { engine, run, writeEffect } from './engine.ts';

const writeOrder = {
  postgres: "UPDATE effects SET id = id WHERE id = 'order'",
  sqlserver: "UPDATE dbo.Effects SET [Id] = [Id] WHERE [Id] = N'order'",
};

export const handler = inboxHandlerFor(engine)({ messageType: 'order.placed' }, async ({ id }, { tx }) => {
  await run(tx, writeOrder, []);
  await writeEffect(tx, `${id} ${process.pid}`);
});
