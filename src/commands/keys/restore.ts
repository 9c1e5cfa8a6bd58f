import { Payload } from '../../protocol/rdb/payload.ts';
import { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { ENCODING } from '../../protocol/rdb/value-output.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError, replyingErrors } from '../../protocol/resp/command-error.ts';
import { absolute } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { requireString } from '../../types/dataset/require-memory.ts';
import { FIRST_ARGUMENT, type KeyCommand } from '../core/command.ts';
import type { KeyCommandContext } from '../core/context.ts';
import { expiryAtMs, invalidExpireTime, OUT_OF_RANGE } from '../core/expiry-time.ts';
import { isDataset } from '../strings/compare-and-set.ts';
import { integerOf, keywordIn } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { checkPayload } from './payload-check.ts';
import { rejectCorrupt, restoreCollection } from './restore-collection.ts';

interface RestoreOptions {
  /** Whether an existing key is overwritten. */
  readonly replaces: boolean;
  /** Whether the TTL is a Unix time. */
  readonly isAbsolute: boolean;
}

const MAX_FREQUENCY = 255;

/** @throws CommandError */
function parseRestoreOptions(args: readonly Buffer[]): RestoreOptions {
  let replaces = false;
  let isAbsolute = false;
  let use: 'idletime' | 'freq' | undefined;
  for (let i = 4; i < args.length; i++) {
    const option = keywordIn(args[i]!, ['replace', 'absttl', 'idletime', 'freq']);
    if (option === 'replace') replaces = true;
    else if (option === 'absttl') isAbsolute = true;
    else if (option === undefined || i + 1 === args.length || (use ?? option) !== option)
      throw new CommandError(SYNTAX_ERROR);
    else {
      use = option;
      checkUse(option, args[++i]!);
    }
  }
  return { replaces, isAbsolute };
}

function checkUse(option: 'idletime' | 'freq', argument: Buffer): void {
  const value = integerOf(argument);
  if (option === 'idletime' && value < 0) throw new CommandError('ERR Invalid IDLETIME value, must be >= 0');
  if (option === 'freq' && (value < 0 || value > MAX_FREQUENCY))
    throw new CommandError(`ERR Invalid FREQ value, must be >= 0 and <= ${MAX_FREQUENCY}`);
}

/** In milliseconds; 0 for a key that does not expire. @throws CommandError */
function parseTtl(argument: Buffer): number {
  const ttl = integerOf(argument);
  if (ttl < 0) throw new CommandError('ERR Invalid TTL value, must be >= 0');
  return ttl;
}

/** @returns Unix milliseconds, or `NEVER`. @throws CommandError */
function restoredExpiry(ttl: number, isAbsolute: boolean, nowMs: number): number {
  if (ttl === 0) return NEVER;
  const atMs = expiryAtMs(ttl, 1, isAbsolute ? 0 : nowMs);
  if (atMs === OUT_OF_RANGE) throw new CommandError(invalidExpireTime('restore'));
  return atMs;
}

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
    keys.write(
      key!,
      { kind: 'set', value, expiry, isAbsolute, condition: replaces ? 'always' : 'absent' },
      (reply, { applied }) => (applied ? reply.ok() : reply.error(BUSY_KEY)),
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
    const atMs = restoredExpiry(ttl, isAbsolute, server.wallMs());
    const expiry = isAbsolute ? absolute(atMs) : atMs;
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
