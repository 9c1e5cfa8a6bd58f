import type { ClientOperation, Command, Reply } from '../checkers/linearizability.ts';

/**
 * A long value stands in the history as `<name~length>`, so that the checker has little to compare. On its way it is
 * filled up to this length.
 */
const SHORTENED = /^<[^<>]*~(\d+)>$/;
const FILLED = /^(<[^<>]*~(\d+)>)\.+$/;

/** A command as it is sent. Commands on all keys name these only for the checker. */
export function toArgs(command: Command): readonly Buffer[] {
  const [name] = command;
  return (name === 'FLUSHDB' || name === 'DBSIZE' ? [name] : command).map(toBytes);
}

function toBytes(argument: string): Buffer {
  const length = SHORTENED.exec(argument)?.[1];
  return Buffer.from(length === undefined ? argument : argument.padEnd(Number(length), '.'));
}

/** The reply to an operation as the checker has it. @param reply from the parser. */
export function toReply(reply: unknown, { command, queued }: Pick<ClientOperation, 'command' | 'queued'>): Reply {
  if (reply instanceof Error) return { error: reply.message };
  if (Buffer.isBuffer(reply)) return shortened(reply.toString());
  if (!Array.isArray(reply)) return reply as Reply;
  const replies = reply.map((each, i) => toReply(each, { command: queued[i] ?? [], queued: [] }));
  return inOrder(command, replies);
}

function shortened(value: string): string {
  const [, name, length] = FILLED.exec(value) ?? [];
  return name !== undefined && value.length === Number(length) ? name : value;
}

/** Sorts what has no order in Redis. */
function inOrder([name]: Command, replies: readonly Reply[]): readonly Reply[] {
  if (name === 'SMEMBERS') return (replies as string[]).toSorted();
  if (name !== 'HGETALL') return replies;
  const pairs = replies.flatMap((field, i) => (i % 2 === 0 ? [[field as string, replies[i + 1] as string]] : []));
  return pairs.sort().flat();
}
