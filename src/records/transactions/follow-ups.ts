import { bulkIn, elementsIn, stringsIn } from '../../protocol/resp/encoded-reply.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { CollectionCache } from '../crdt/collection-cache.ts';
import { fieldIn, typeOfName } from '../crdt/field-names.ts';
import type { KeyEdits } from '../crdt/key-edits.ts';

/*
 * A transaction with copies leaves the changes to those keys to its client's node, as commands to run once it has
 * succeeded. Its reply is then an array of these, and its own last.
 */

export type FollowUp = readonly Buffer[];

const REMOVALS = { hash: 'hdel', set: 'srem', zset: 'zrem' } as const;

export function argumentsOf(...parts: readonly (string | number | Buffer)[]): readonly Buffer[] {
  return parts.map(each => (Buffer.isBuffer(each) ? each : Buffer.from(String(each))));
}

/**
 * The commands that repeat these edits. Those that add come first, so that a failure in between loses nothing.
 *
 * @param replyTo runs a command on the cache.
 */
export function followUpsOf(
  cache: CollectionCache,
  edits: readonly KeyEdits[],
  replyTo: (args: readonly Buffer[]) => Buffer,
): readonly FollowUp[] {
  const [additions, removals]: [FollowUp[], FollowUp[]] = [[], []];
  for (const { key, isReplaced, fields } of edits) {
    const expiryAtMs = cache.find(key)?.expiryAtMs;
    if (!isReplaced) {
      // Only SMOVE adds to a key without replacing it. No command both adds to a key and removes from it.
      const { name, value } = fields.values().next().value!;
      const members = [...fields.values()].map(each => fieldIn(each.name));
      if (value === undefined) removals.push([...argumentsOf(REMOVALS[typeOfName(name)!], key), ...members]);
      else additions.push([...argumentsOf('sadd', key), ...members]);
    } else if (expiryAtMs === undefined) removals.push(argumentsOf('del', key));
    else {
      const payload = bulkIn(replyTo(argumentsOf('dump', key)));
      if (payload !== undefined) additions.push(argumentsOf('restore', key, expiryAtMs, payload, 'replace', 'absttl'));
    }
  }
  return [...additions, ...removals];
}

/** Whether the command removes fields. */
export function isRemoval([name]: FollowUp): boolean {
  return Object.values(REMOVALS).some(each => each === String(name));
}

export function withFollowUps(writer: ReplyWriter, followUps: readonly FollowUp[], reply: Buffer): Buffer {
  writer.array(followUps.length + 1);
  for (const args of followUps) {
    writer.array(args.length);
    for (const argument of args) writer.bulk(argument);
  }
  return Buffer.concat([writer.takeCopy(), reply]);
}

/** The inverse of `withFollowUps`. */
export function splitFollowUps(encoded: Buffer): { readonly followUps: readonly FollowUp[]; readonly reply: Buffer } {
  const elements = [...elementsIn(encoded)];
  return { reply: elements.pop()!, followUps: elements.map(args => [...stringsIn(args)]) };
}
