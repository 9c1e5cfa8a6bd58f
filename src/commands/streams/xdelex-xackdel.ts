import type { Steps } from '../../lib/steps.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { ConsumerGroup } from '../../types/streams/consumer-group.ts';
import { prepareRemoval, REFERENCE_POLICIES, type ReferencePolicy } from '../../types/streams/references.ts';
import type { Stream } from '../../types/streams/stream.ts';
import type { StreamId } from '../../types/streams/stream-id.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { eachInSlices, stepInSlices } from '../core/time-slicing.ts';
import { integerFrom, isKeyword, keywordIn } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { openStream, parseIds, REDIS_88_DEFAULTS } from './stream-command.ts';

/** The reply for each ID. */
const NOT_FOUND = -1;
const DELETED = 1;
const STILL_REFERENCED = 2;

const XDELEX: DatasetCommand = {
  ...REDIS_88_DEFAULTS,
  name: 'xdelex',
  usage: 'key [KEEPREF|DELREF|ACKED] IDS (numids id...)',
  keyFlags: ['RW', 'delete'],
  summary: 'Delete entries of a stream, with a policy for consumer groups that still need them',
  since: '8.2.0',
  run: context => deleteEntries(context, undefined),
};

const XACKDEL: DatasetCommand = {
  ...REDIS_88_DEFAULTS,
  name: 'xackdel',
  usage: 'key group [KEEPREF|DELREF|ACKED] IDS (numids id...)',
  keyFlags: ['RW', 'update', 'delete'],
  keyMiss: true,
  summary: 'Acknowledge entries in a consumer group, and delete them',
  since: '8.2.0',
  run: context => deleteEntries(context, context.args[2]!),
};

function deleteEntries(context: DatasetContext, groupName: Buffer | undefined): void {
  const { args, keys, reply } = context;
  const stream = openStream(keys, args[1]!);
  const { policy, texts } = parseOptions(args, groupName === undefined ? 2 : 3);
  const group = groupName && stream.group(groupName);
  if (groupName === undefined ? stream.exists : group !== undefined)
    return parseIds(keys, texts, ids => stepInSlices(keys, deleteEach(context, stream, group, ids, policy)));
  reply.array(texts.length);
  eachInSlices(keys, texts.length, () => reply.integer(NOT_FOUND));
}

/** @param group acknowledges the entries first. Those that are not pending in it are kept. */
function* deleteEach(
  { args, keys, reply }: DatasetContext,
  stream: Stream,
  group: ConsumerGroup | undefined,
  ids: readonly StreamId[],
  policy: ReferencePolicy,
): Steps<void> {
  const { length } = stream;
  const groups = policy === 'keepref' ? [] : stream.groups();
  reply.array(ids.length);
  for (const id of ids) {
    if (group?.acknowledge(id) === false) reply.integer(NOT_FOUND);
    else if (!(yield* prepareRemoval(id, groups, policy))) reply.integer(STILL_REFERENCED);
    else reply.integer(stream.delete(id) || group !== undefined ? DELETED : NOT_FOUND);
    yield;
  }
  if (stream.length < length) keys.notify(args[1]!, 'xdel');
}

/** @throws CommandError */
function parseOptions(
  args: readonly Buffer[],
  from: number,
): { readonly policy: ReferencePolicy; readonly texts: readonly Buffer[] } {
  let policy: ReferencePolicy | undefined;
  let texts: readonly Buffer[] | undefined;
  for (let i = from; i < args.length; i++) {
    const given = keywordIn(args[i]!, REFERENCE_POLICIES);
    if (given !== undefined && policy === undefined) policy = given;
    else if (isKeyword(args[i]!, 'ids') && i + 1 < args.length) {
      const count = integerFrom(1, args[++i]!, 'ERR Number of IDs must be a positive integer');
      if (i + count >= args.length)
        throw new CommandError('ERR The `numids` parameter must match the number of arguments');
      texts = args.slice(i + 1, i + 1 + count);
      i += count;
    } else throw new CommandError(SYNTAX_ERROR);
  }
  if (texts === undefined) throw new CommandError('ERR IDS option is required');
  return { policy: policy ?? 'keepref', texts };
}

export const XDELEX_XACKDEL_COMMANDS: readonly DatasetCommand[] = [XDELEX, XACKDEL];
