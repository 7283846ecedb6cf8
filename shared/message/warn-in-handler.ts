import { type WarningCode, warnOnce } from '../core/warn.ts';
import { handledType } from './context.ts';

interface Options {
  readonly code?: WarningCode;
  /** Pass it if you know it. Behind a limiter, the async context may be another handler's. @default `handledType()` */
  readonly messageType?: string | undefined;
}

/** Like `warnOnce`, but it names the type that is being handled. So one handler's mistake does not hide another's. */
export function warnInHandler(text: string, options: Options = {}): void {
  const { code, messageType } = { messageType: handledType(), ...options };
  const where = messageType === undefined ? '' : ` (while handling ${JSON.stringify(messageType)})`;
  warnOnce(text + where, { code, topic: text });
}
