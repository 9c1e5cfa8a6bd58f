import type { Origin } from '../commands/ports/subscriptions.ts';
import { readerOf } from '../lib/byte-reader.ts';

// The *causes* of a message are the writes that it must not overtake (decision 0066). For each keyspace they are its
// database (u8), a length (u32) and a part that only its engine reads.

export const NO_CAUSES = Buffer.alloc(0);

/**
 * The lane of keyspace events and of scripts' messages. A receiver has one for all senders, because those of one
 * connection leave from several nodes. A connection's lane is its client id.
 */
export const NODE_LANE = 0;

/** A node's wait for one keyspace's part of the causes. */
export interface CatchingUp {
  /** Whether reads through this node see those writes. */
  isDone(): boolean;
  /** Called at each tick. @param isLate whether the writes are probably no longer in flight. */
  retry(isLate: boolean): void;
  cancel?(): void;
}

/** The encodings of several keyspaces can be concatenated. @param part undefined if there is nothing to wait for. */
export function encodeCauses(db: number, part: Uint8Array | undefined): Buffer {
  if (part === undefined) return NO_CAUSES;
  const causes = Buffer.allocUnsafe(5 + part.length);
  causes[0] = db;
  causes.writeUInt32BE(part.length, 1);
  causes.set(part, 5);
  return causes;
}

/** @throws MalformedMessageError */
export function* decodeCauses(causes: Buffer): Iterable<readonly [db: number, part: Buffer]> {
  for (const input = readerOf(causes); input.remaining > 0;) yield [input.u8(), input.raw(input.u32())];
}

/** @param causesOf is called at most once, and only if a node has subscribers. */
export function originOnNode(causesOf: () => Buffer): Origin {
  let causes: Buffer | undefined;
  return { lane: NODE_LANE, causesFor: () => (causes ??= causesOf()) };
}
