import { Payload } from '../../protocol/rdb/payload.ts';
import { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { ENCODING } from '../../protocol/rdb/value-output.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError, replyingErrors } from '../../protocol/resp/command-error.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { requireString } from '../../types/dataset/require-memory.ts';
import { FIRST_ARGUMENT, type KeyCommand } from '../core/command.ts';
import type { KeyCommandContext } from '../core/context.ts';
import { isDataset } from '../strings/compare-and-set.ts';
import { checkPayload } from './payload-check.ts';
import { rejectCorrupt, restoreCollection } from './restore-collection.ts';
import { parseRestoreOptions, parseTtl, type RestoreOptions, restoredExpiry } from './restore-options.ts';

const BUSY_KEY = 'BUSYKEY Target key name already exists.';
/** The payload limit in keyspaces that do not time-slice commands. */
const MAX_UNSLICED_BYTES = 16 << 20;
const TOO_LONG = `ERR outside of strong keyspaces a payload has at most ${MAX_UNSLICED_BYTES} bytes`;

/** `IDLETIME` and `FREQ` have no effect, because access times and hit counters are local to each node. */
export const RESTORE: KeyCommand = {
  name: 'restore',
  crdt: true,
  scope: 'keys',
  usage: 'key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]',
  arity: -4,
  flags: ['write', 'denyoom'],
  keys: FIRST_ARGUMENT,
  keyFlags: ['OW', 'update'],
  categories: ['keyspace', 'dangerous'],
  summary: 'Create a key from the output of DUMP',
  group: 'generic',
  logVersion: SINCE.genericCommands,
  run(context) {
    const { args, keys, reply } = context;
    replyingErrors(reply, () => {
      const options = parseRestoreOptions(args);
      if (isDataset(keys)) restoreInSlices(context, keys, options);
      else if (args[3]![0] === ENCODING.string) restoreString(context, options);
      else keys.call(args);
    });
  },
};

/** Outside of strong keyspaces. */
function restoreString({ args, keys, server }: KeyCommandContext, { replaces, isAbsolute }: RestoreOptions): void {
  const [, key, time, serialized] = args;
  try {
    const ttl = parseTtl(time!);
    if (serialized!.length > MAX_UNSLICED_BYTES) throw new CommandError(TOO_LONG);
    const payload = new Payload(serialized!);
    payload.addBlocks(0, payload.blocks);
    const value = rejectCorrupt(() => stringIn(payload))!;
    const expiry = restoredExpiry(ttl, isAbsolute, server.wallMs());
    keys.write(key!, { kind: 'set', value, expiry, condition: replaces ? 'always' : 'absent' }, (reply, { applied }) =>
      applied ? reply.ok() : reply.error(BUSY_KEY),
    );
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    // `BUSYKEY` takes precedence over other errors.
    keys.read(key!, 'key', (reply, found) => reply.error(found === undefined || replaces ? error.message : BUSY_KEY));
  }
}

/** On a replica. */
function restoreInSlices(
  context: KeyCommandContext,
  keys: DatasetKeys,
  { replaces, isAbsolute }: RestoreOptions,
): void {
  const { args, reply, server } = context;
  const [, key, time, serialized] = args;
  if (!replaces && keys.find(key!) !== undefined) return reply.error(BUSY_KEY);
  const ttl = parseTtl(time!);
  const payload = new Payload(serialized!);
  const restore = (): void => {
    const value = rejectCorrupt(() => stringIn(payload, keys.logVersion));
    const expiry = restoredExpiry(ttl, isAbsolute, server.wallMs());
    if (value === undefined) return restoreCollection(context, keys, payload, expiry);
    requireString(keys, value.length);
    keys.put(key!, value, expiry);
    reply.ok();
  };
  keys.inSlices(payload.blocks, (from, to) => payload.addBlocks(from, to), restore);
}

/** Returns undefined if the payload is not a string. */
function stringIn(payload: Payload, logVersion?: number): Buffer | undefined {
  checkPayload(payload, logVersion);
  const input = new RdbInput(payload.value);
  return input.u8() === ENCODING.string ? input.string() : undefined;
}
