import { SINCE } from '../../protocol/redis/log-version.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { parseRandomPairs, visitRandom } from '../core/random-elements.ts';
import { scanCollection } from '../core/scan-options.ts';
import { HASH_DEFAULTS } from './hset-hget.ts';
import { liveSize, withLiveFields } from './live-fields.ts';

const FIELDS_DEFAULTS = {
  ...HASH_DEFAULTS,
  usage: 'key',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
} as const;

type Parts = Record<'fields' | 'values', boolean>;

function readCommand(name: string, parts: Parts, summary: string): DatasetCommand {
  return { ...FIELDS_DEFAULTS, name, summary, run: context => replyFields(context, parts) };
}

function replyFields({ args, keys, reply }: DatasetContext, parts: Parts): void {
  const hash = keys.open(args[1]!, 'hash');
  if (parts.fields && parts.values) reply.map(liveSize(hash));
  else reply.array(liveSize(hash));
  const write = (field: Buffer, value: Buffer): void => {
    if (parts.fields) reply.bulk(field);
    if (parts.values) reply.bulk(value);
  };
  keys.inSlices(hash.size, (from, to) => hash.visit(from, to - from, write));
}

const HRANDFIELD: DatasetCommand = {
  ...FIELDS_DEFAULTS,
  name: 'hrandfield',
  usage: 'key [count [WITHVALUES]]',
  summary: 'Return random fields of a hash',
  run({ args, keys, reply }) {
    if (args.length === 2)
      return withLiveFields(keys, keys.open(args[1]!, 'hash'), hash => {
        if (hash.size === 0) reply.nullBulk();
        else hash.visit(keys.random(hash.size), 1, field => reply.bulk(field));
      });
    const { count, hasPairs } = parseRandomPairs(args.slice(2), 'withvalues');
    const areNested = hasPairs && reply.protocol === 3;
    const write = (field: Buffer, value: Buffer): void => {
      if (areNested) reply.array(2);
      reply.bulk(field);
      if (hasPairs) reply.bulk(value);
    };
    withLiveFields(keys, keys.open(args[1]!, 'hash'), hash =>
      visitRandom(
        keys,
        hash.size,
        count,
        visited => reply.array(hasPairs && !areNested ? visited * 2 : visited),
        (from, visited) => hash.visit(from, visited, write),
      ),
    );
  },
};

const HSCAN: DatasetCommand = {
  ...FIELDS_DEFAULTS,
  name: 'hscan',
  usage: 'key cursor [MATCH pattern] [COUNT count] [NOVALUES]',
  summary: 'Iterate over a hash with a cursor',
  run: context =>
    scanCollection(
      context,
      key => context.keys.open(key, 'hash'),
      (hash, cursor, count, found) => hash.scan(cursor, count, (field, value) => found.push([field, value])),
      context.keys.logVersion >= SINCE.redis88 ? 'novalues' : undefined,
    ),
};

export const HGETALL_HSCAN_COMMANDS: readonly DatasetCommand[] = [
  readCommand('hgetall', { fields: true, values: true }, 'Read a whole hash'),
  readCommand('hkeys', { fields: true, values: false }, 'List the field names of a hash'),
  readCommand('hvals', { fields: false, values: true }, 'List the values of a hash'),
  HRANDFIELD,
  HSCAN,
];
