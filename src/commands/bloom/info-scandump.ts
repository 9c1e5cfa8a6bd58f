import { printfG } from '../../protocol/redis/printf-g.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { BloomFilter } from '../../types/bloom/bloom-filter.ts';
import { BAD_DATA, encodeHeader, type Header, isScaling, parseHeader, totalOf } from '../../types/bloom/header.ts';
import { Meter } from '../../types/dataset/meter.ts';
import type { DatasetCommand } from '../core/command.ts';
import { metered } from '../core/metered.ts';
import { writeTexts } from '../core/replies.ts';
import { integerOf, isKeyword } from '../syntax/arguments.ts';
import { wrongArity } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';
import { BLOOM_READ, BLOOM_WRITE, existingFilter } from './bloom-command.ts';

const READS_HEADER = {
  ...BLOOM_READ,
  usage: 'key',
  complexity: 'O(N) where N is the number of layers',
} as const;

const INFO_FIELDS: readonly (readonly [option: string, title: string, read: (header: Header) => number | null])[] = [
  ['capacity', 'Capacity', header => totalOf(header, 'capacity')],
  // With the overhead that Redis reports.
  ['size', 'Size', header => 32 + 64 * header.layers.length + totalOf(header, 'bytes')],
  ['filters', 'Number of filters', header => header.layers.length],
  ['items', 'Number of items inserted', header => totalOf(header, 'items')],
  ['expansion', 'Expansion rate', header => (isScaling(header) ? header.expansion : null)],
];

const INFO: DatasetCommand = {
  ...READS_HEADER,
  name: 'bf.info',
  usage: 'key [CAPACITY|SIZE|FILTERS|ITEMS|EXPANSION]',
  summary: 'Describe a Bloom filter',
  run(context) {
    const { args, reply } = context;
    if (args.length > 3) throw new CommandError(wrongArity('bf.info'));
    const { header } = existingFilter(context, new Meter());
    const fields = INFO_FIELDS.filter(([option]) => args.length === 2 || isKeyword(args[2]!, option));
    if (fields.length === 0) throw new CommandError('Invalid information value');
    if (fields.length === 1 && reply.protocol === 2) return writeData(reply, [fields[0]![2](header)]);
    reply.map(fields.length);
    for (const [, title, read] of fields) {
      reply.simple(title);
      writeData(reply, read(header));
    }
  },
};

const CARD: DatasetCommand = {
  ...READS_HEADER,
  name: 'bf.card',
  summary: 'Count the items that were added to a Bloom filter as new',
  run({ args, keys, reply }) {
    const filter = BloomFilter.open(keys, args[1]!, new Meter());
    reply.integer(filter === undefined ? 0 : totalOf(filter.header, 'items'));
  },
};

const DEBUG: DatasetCommand = {
  ...READS_HEADER,
  name: 'bf.debug',
  summary: 'Describe each layer of a Bloom filter',
  run(context) {
    const { header } = existingFilter(context, new Meter());
    const layers = header.layers.map(
      ({ bytes, hashes, capacity, items, errorRate }) =>
        `bytes:${bytes} bits:${8 * bytes} hashes:${hashes} hashwidth:64 capacity:${capacity} size:${items} ratio:${printfG(errorRate, 6)}`,
    );
    writeTexts(context.reply, [`size:${totalOf(header, 'items')}`, ...layers]);
  },
};

/** The cursor that comes with the header. Each later one adds the number of bytes up to the end of its data. */
export const HEADER_CURSOR = 1;

const SCANDUMP: DatasetCommand = {
  ...BLOOM_READ,
  name: 'bf.scandump',
  usage: 'key cursor',
  flags: ['readonly'],
  complexity: 'O(N) where N is the size of the reply',
  summary: 'Return the next part of a Bloom filter, for BF.LOADCHUNK',
  run(context) {
    const { args, reply } = context;
    const filter = existingFilter(context, new Meter());
    const cursor = integerOf(args[2]!, 'Second argument must be numeric');
    const data = cursor === 0 ? encodeHeader(filter.header) : filter.read(cursor - HEADER_CURSOR);
    reply.array(2);
    reply.integer(cursor === 0 ? HEADER_CURSOR : data.length === 0 ? 0 : cursor + data.length);
    reply.bulk(data);
  },
};

const LOADCHUNK: DatasetCommand = {
  ...BLOOM_WRITE,
  name: 'bf.loadchunk',
  usage: 'key cursor data',
  complexity: 'O(N) where N is the size of the data, or of the filter that it creates',
  summary: 'Restore a part of a Bloom filter from BF.SCANDUMP',
  run: metered(function* (context, meter) {
    const { args, keys, reply } = context;
    const cursor = integerOf(args[2]!, 'ERR Second argument must be numeric');
    const data = args[3]!;
    if (cursor === HEADER_CURSOR && keys.find(args[1]!) === undefined)
      yield* BloomFilter.create(keys, args[1]!, parseHeader(data), meter);
    else {
      const filter = existingFilter(context, meter);
      if (cursor <= 0 || cursor < data.length) throw new CommandError(BAD_DATA);
      yield* filter.write(cursor - HEADER_CURSOR - data.length, data);
    }
    reply.ok();
  }),
};

export const INFO_SCANDUMP_COMMANDS: readonly DatasetCommand[] = [INFO, CARD, DEBUG, SCANDUMP, LOADCHUNK];
