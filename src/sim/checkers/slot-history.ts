import { slotOf } from '../../protocol/redis/slots.ts';
import { type ClientOperation, isReading, outcomeOf } from './linearizability-history.ts';
import { keysOf } from './linearizability-model.ts';

/** Whether slots may have moved between these times. */
export type MayHaveMoved = (fromMs: number, untilMs: number) => boolean;

/**
 * Restates a history in terms of what a sharded keyspace promises: each slot is a Redis of its own. A command on several
 * slots becomes one operation for each, and a pipeline is ordered within a slot.
 */
export function historyBySlot(
  history: readonly ClientOperation[],
  mayHaveMoved: MayHaveMoved,
): readonly ClientOperation[] {
  const parts = history.flatMap(splitBySlot);
  const excused = new Set(excusedAborts(parts, mayHaveMoved));
  return parts.filter(operation => !excused.has(operation));
}

function slotOfKey(key: string): number {
  return slotOf(Buffer.from(key));
}

function keysIn({ command, queued }: ClientOperation): readonly string[] {
  return command[0] === 'EXEC' ? queued.flatMap(keysOf) : keysOf(command);
}

/** Only `MGET`, `MSET` and `FLUSHDB` may span slots: a sum, as `DEL` returns it, cannot be split. */
function splitBySlot(operation: ClientOperation): readonly ClientOperation[] {
  const {
    command: [name, ...args],
    reply,
  } = operation;
  const slots = keysIn(operation).map(slotOfKey);
  const step = args.length / slots.length;
  return [...new Set(slots)].map((slot, _, all) => ({
    ...operation,
    connection: `${operation.connection}/${slot}`,
    ...(all.length > 1 && {
      command: [name!, ...args.filter((_, i) => slots[Math.floor(i / step)] === slot)],
      reply: Array.isArray(reply) ? reply.filter((_, i) => slots[i] === slot) : reply,
    }),
  }));
}

/**
 * The aborted transactions, each with its `WATCH`, that need no change of the watched key: a move of its slot aborts them
 * too, and so does the removal of another key there (`Dataset.versionOf`).
 */
function* excusedAborts(history: readonly ClientOperation[], mayHaveMoved: MayHaveMoved): Generator<ClientOperation> {
  const latest = new Map<string, ClientOperation>();
  for (const operation of history) {
    const watch = latest.get(operation.connection);
    latest.set(operation.connection, operation);
    if (watch?.command[0] !== 'WATCH' || operation.reply !== null) continue;
    const [key, fromMs, untilMs] = [watch.command[1]!, watch.sentMs, operation.repliedMs!];
    const mayRemoveNeighbour = (other: ClientOperation): boolean =>
      other !== operation &&
      other.sentMs <= untilMs &&
      (outcomeOf(other) === 'indeterminate' || other.repliedMs! >= fromMs) &&
      !isReading(other) &&
      keysIn(other).some(each => each !== key && slotOfKey(each) === slotOfKey(key));
    if (mayHaveMoved(fromMs, untilMs) || history.some(mayRemoveNeighbour)) yield* [watch, operation];
  }
}
