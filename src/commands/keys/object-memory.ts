import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { blockBytesOf, MAX_SMALL_BLOCK_BYTES, sizeClassOf } from '../../storage/allocator/size-classes.ts';
import { HEADER_BYTES } from '../../storage/hash-table/record-layout.ts';
import { bytesOf } from '../../storage/operations/detached-value.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { ReadReply } from '../../types/dataset/dataset-keys.ts';
import { type Command, type ConnectionCommand, type KeyCommand, SECOND_ARGUMENT } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { ClientsPort } from '../ports/clients.ts';
import type { KeyspacesPort } from '../ports/keyspaces.ts';
import type { ProcessPort } from '../ports/stats.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../syntax/errors.ts';
import { writeFields } from '../syntax/reply-map.ts';

/** The longest value that Redis embeds in its object (`embstr`). */
const MAX_EMBEDDED_BYTES = 44;
/** Redis shares integers below `SHARED_INTEGERS`, and reports `SHARED` as their reference count. */
const SHARED_INTEGERS = 10_000;
const SHARED = 2 ** 31 - 1;

/** A key's share of its slot's hash table: two words, at a load factor of 3/16 to 3/4, typically 1/2. */
const TABLE_BYTES = 16;

/** The figures of `INFO memory` under Redis's other names. Those of its allocator and its hash tables are left out. */
const MEMORY_STATS: ConnectionCommand<KeyspacesPort & ProcessPort> = {
  name: 'stats',
  scope: 'connection',
  logVersion: SINCE.migration,
  flags: [],
  summary: "Break down this node's memory usage",
  group: 'server',
  run({ reply, server }) {
    const { residentBytes, usedBytes, peakBytes, clientBytes } = server.memory();
    const keyspaces = server.keyspaces();
    const datasetBytes = keyspaces.reduce((sum, keyspace) => sum + keyspace.usedBytes, 0);
    const keys = keyspaces.reduce((sum, keyspace) => sum + keyspace.keys, 0);
    const counts = {
      'peak.allocated': peakBytes,
      'total.allocated': usedBytes,
      'replication.backlog': 0,
      'clients.slaves': 0,
      'clients.normal': clientBytes,
      'overhead.total': usedBytes - datasetBytes,
      'keys.count': keys,
      'keys.bytes-per-key': keys === 0 ? 0 : Math.round(datasetBytes / keys),
      'dataset.bytes': datasetBytes,
      'fragmentation.bytes': residentBytes - usedBytes,
    };
    const ratios = Object.entries({
      'dataset.percentage': (100 * datasetBytes) / Math.max(1, usedBytes),
      'peak.percentage': (100 * usedBytes) / Math.max(1, peakBytes),
      fragmentation: residentBytes / Math.max(1, usedBytes),
    });
    writeFields(reply, counts, ratios.length);
    for (const [name, ratio] of ratios) {
      reply.bulkString(name);
      reply.double(ratio);
    }
  },
};

const OBJECT_DEFAULTS = {
  scope: 'keys',
  usage: 'key',
  flags: ['readonly'],
  keys: SECOND_ARGUMENT,
  keyFlags: ['RO'],
  keyMiss: false,
  group: 'generic',
} as const;

/** The encoding that Redis would use for the string. Tools query it. */
function encodingOf(found: LiveValue): 'int' | 'embstr' | 'raw' {
  if (found.length > MAX_EMBEDDED_BYTES) return 'raw';
  return parseInteger(Buffer.from(bytesOf(found))) === undefined ? 'embstr' : 'int';
}

const replyEncoding: ReadReply = (reply, found) => {
  if (found === undefined) reply.nullBulk();
  else reply.bulkString(found.encoding ?? encodingOf(found));
};

const replyReferences: ReadReply = (reply, found) => {
  if (found === undefined) return reply.nullBulk();
  if (found.encoding !== undefined) return reply.integer(1);
  const number = found.length > MAX_EMBEDDED_BYTES ? undefined : parseInteger(Buffer.from(bytesOf(found)));
  reply.integer(number !== undefined && number >= 0 && number < SHARED_INTEGERS ? SHARED : 1);
};

const replyUntracked =
  (error: string): ReadReply =>
  (reply, found) => {
    if (found === undefined) reply.nullBulk();
    else reply.error(error);
  };

const ENCODING: KeyCommand = {
  ...OBJECT_DEFAULTS,
  name: 'encoding',
  summary: 'Return the encoding that Redis would use for a value',
  run: ({ args, keys }) => keys.read(args[2]!, 'object', replyEncoding),
};

const REFCOUNT: KeyCommand = {
  ...OBJECT_DEFAULTS,
  name: 'refcount',
  summary: 'Return the reference count that Redis would report for a value',
  run: ({ args, keys }) => keys.read(args[2]!, 'object', replyReferences),
};

const replyHits: ReadReply = (reply, found) => {
  if (found === undefined) reply.nullBulk();
  else reply.integer(found.hits ?? 0);
};

const replyNotLfu = replyUntracked(
  'ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.',
);

const FREQ: KeyCommand = {
  ...OBJECT_DEFAULTS,
  name: 'freq',
  summary: "Return the key's logarithmic hit counter on this node, under an LFU policy",
  run: ({ args, keys }) => keys.read(args[2]!, 'key', keys.showsHits ? replyHits : replyNotLfu),
};

const IDLETIME: ConnectionCommand<ClientsPort> = {
  ...OBJECT_DEFAULTS,
  name: 'idletime',
  scope: 'connection',
  isBarrier: true,
  summary: 'Estimate the seconds since a client of any node used the key',
  run(context) {
    const { args, connection, server } = context;
    const key = args[2]!;
    const fill = server.deferReply(connection);
    context.exists(key, result => {
      if (result !== true) return fill(reply => (result === false ? reply.nullBulk() : reply.error(result)));
      let seconds = server.idleSeconds(key);
      server.queryAllNodes(
        { about: 'idle', key: key.toString('latin1') },
        ({ counts }) => {
          seconds = Math.min(seconds, ...counts);
        },
        error => fill(reply => (error === undefined ? reply.integer(seconds) : reply.error(error))),
      );
    });
  },
  // Access times are not replicated, so a script must not see them.
  runOnReplica: ({ args, keys }) =>
    keys.read(args[2]!, 'key', replyUntracked('ERR the last access of a key is not tracked')),
};

const USAGE: KeyCommand = {
  name: 'usage',
  keyMiss: false,
  scope: 'keys',
  usage: 'key [SAMPLES count]',
  flags: ['readonly'],
  keys: SECOND_ARGUMENT,
  keyFlags: ['RO'],
  summary: 'Estimate the bytes that a key and its value use',
  group: 'server',
  run({ args, keys, reply }) {
    for (let i = 3; i < args.length; i += 2) {
      if (i + 1 === args.length || !isKeyword(args[i]!, 'samples')) return reply.error(SYNTAX_ERROR);
      const samples = parseInteger(args[i + 1]!);
      if (samples === undefined) return reply.error(NOT_AN_INTEGER);
      if (samples < 0) return reply.error(SYNTAX_ERROR);
    }
    const key = args[2]!;
    keys.read(key, 'key', (later, found) => {
      if (found === undefined) later.nullBulk();
      else later.integer(memoryOf(key, found));
    });
  },
};

/** The memory of the key on one replica: its block and its hash table entry. */
function memoryOf(key: Buffer, { length, expiryAtMs }: LiveValue): number {
  const bytes = HEADER_BYTES + (expiryAtMs === NEVER ? 0 : 8) + key.length + length;
  const block = bytes > MAX_SMALL_BLOCK_BYTES ? bytes : blockBytesOf(sizeClassOf(bytes));
  return block + TABLE_BYTES;
}

const OBJECT = container({ name: 'object', summary: 'Inspect how Redis would represent a value', group: 'generic' }, [
  ENCODING,
  FREQ,
  IDLETIME,
  REFCOUNT,
]);

const MEMORY = container(
  { name: 'memory', summary: 'Inspect the memory usage of keys and of this node', group: 'server' },
  [MEMORY_STATS, USAGE],
);

export const OBJECT_MEMORY_COMMANDS: readonly Command[] = [OBJECT, MEMORY];
