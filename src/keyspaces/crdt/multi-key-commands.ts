import type { Call } from '../../commands/core/key-operation.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import { MULTI_KEY_COPIES } from '../../lib/copy-factors.ts';
import { bulkIn, errorReply, isErrorReply } from '../../protocol/resp/encoded-reply.ts';
import type { Outcome } from '../../storage/operations/outcome.ts';
import type { CollectionCache } from './collection-cache.ts';
import type { KeyEdits } from './edit-recorder.ts';
import { fieldIn, typeOfName } from './field-names.ts';
import { MAX_ELEMENTS_OF_COMMAND, TOO_MANY_ELEMENTS } from './limits.ts';

/*
 * Multi-key commands on CRDT collections. The keys may have different replicas, so the client's node fetches a copy of
 * each, runs the command on the copies, and sends the changes as single-key commands. This is not atomic.
 */

/** The outcome of `dumpOf` for a key. */
export type Copy = { readonly key: Buffer } & Pick<Extract<Outcome, { status: 'replied' }>, 'reply' | 'expiryAtMs'>;

/** A single-key command; undefined `args` deletes the key. */
export interface FollowUp {
  readonly key: Buffer;
  readonly args: readonly Buffer[] | undefined;
  readonly adds: boolean;
}

const REMOVALS = { hash: 'hdel', set: 'srem', zset: 'zrem' } as const;

/** @returns an error if the keys of one command are too large together. */
export function refusalOfCopies(cache: CollectionCache, elements: number, bytes: number): string | undefined {
  return elements > MAX_ELEMENTS_OF_COMMAND ? TOO_MANY_ELEMENTS : cache.refusalOf(bytes, MULTI_KEY_COPIES);
}

export function dumpOf(key: Buffer): Call {
  return callOf('dump', key);
}

/** @returns the encoded reply, and the writes to make in order before sending it. */
export function runOnCopies(
  cache: CollectionCache,
  call: Call,
  copies: readonly Copy[],
  nowMs: number,
): { readonly reply: Buffer; readonly followUps: readonly FollowUp[] } {
  for (const { key } of copies) cache.drop(key);
  const error = restoreAll(cache, copies, nowMs);
  const { reply, edits } = error === undefined ? cache.run(call, nowMs) : { reply: error, edits: [] };
  const results = edits.map(edited => followUpOf(cache, edited, nowMs));
  for (const { key } of copies) cache.drop(key);
  const refusal = results.find(each => Buffer.isBuffer(each));
  if (refusal !== undefined) return { reply: refusal, followUps: [] };
  const followUps = results as readonly FollowUp[];
  // Write the destination before the source, so that a failure loses nothing.
  return { reply, followUps: [...followUps.filter(each => each.adds), ...followUps.filter(each => !each.adds)] };
}

/** @returns an encoded error if there is one. */
function restoreAll(cache: CollectionCache, copies: readonly Copy[], nowMs: number): Buffer | undefined {
  let elements = 0;
  let bytes = 0;
  for (const { key, reply, expiryAtMs } of copies) {
    if (isErrorReply(reply)) return reply;
    const payload = bulkIn(reply);
    const restored = payload && cache.run(callOf('restore', key, expiryAtMs, payload, 'absttl'), nowMs).reply;
    if (restored !== undefined && isErrorReply(restored)) return restored;
    elements += cache.sizeOf(key);
    bytes += cache.bytesOf(key);
    const error = refusalOfCopies(cache, elements, bytes);
    if (error !== undefined) return errorReply(error);
  }
  return undefined;
}

/** @returns an encoded error if the key cannot be serialized. */
function followUpOf(cache: CollectionCache, { key, isReplaced, fields }: KeyEdits, nowMs: number): FollowUp | Buffer {
  if (isReplaced) {
    const expiryAtMs = cache.find(key)?.expiryAtMs;
    if (expiryAtMs === undefined) return { key, args: undefined, adds: false };
    const { reply } = cache.run(dumpOf(key), nowMs);
    const payload = bulkIn(reply);
    if (payload === undefined) return reply;
    return { key, args: callOf('restore', key, expiryAtMs, payload, 'replace', 'absttl').args, adds: true };
  }
  // Only SMOVE adds to a key without replacing it. No command both adds to a key and removes from it.
  const edits = [...fields.values()];
  const adds = edits[0]!.value !== undefined;
  const command = adds ? 'sadd' : REMOVALS[typeOfName(edits[0]!.name)!];
  return { key, args: [...callOf(command, key).args, ...edits.map(({ name }) => fieldIn(name))], adds };
}

function callOf(...parts: readonly (string | number | Buffer)[]): Call {
  const args = parts.map(each => (Buffer.isBuffer(each) ? each : Buffer.from(String(each))));
  return { command: knownCommand(args), args, protocol: 3 };
}
