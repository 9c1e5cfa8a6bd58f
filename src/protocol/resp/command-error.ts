import type { ReplyWriter } from './reply-writer.ts';

/** An error whose message is the complete reply. Throw it before the command writes a reply or modifies a key. */
export class CommandError extends Error {}

/** Runs `action`, and turns a thrown `CommandError` into the reply. */
export function replyingErrors<T = undefined>(reply: ReplyWriter, action: (argument: T) => void, argument?: T): void {
  try {
    action(argument as T);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    reply.error(error.message);
  }
}
