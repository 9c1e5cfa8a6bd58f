import type { Steps } from '../../lib/steps.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseDouble } from '../../protocol/redis/parse-double.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { afterChanges } from '../../protocol/resp/partial-errors.ts';
import { BLOOM_TYPE_NAME, BloomFilter, MAX_ITEM_BYTES } from '../../types/bloom/bloom-filter.ts';
import { MAX_EXPANSION, newHeader, TOO_LARGE } from '../../types/bloom/header.ts';
import { CHANGE_BYTES } from '../../types/dataset/disk-quota.ts';
import { type Meter, VALUE_UNITS } from '../../types/dataset/meter.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { metered } from '../core/metered.ts';
import { integerOf, keywordIn, MAX_TEXT_BYTES } from '../syntax/arguments.ts';
import { SYNTAX_ERROR, wrongArity } from '../syntax/errors.ts';
import { BLOOM_READ, BLOOM_WRITE, NOT_FOUND } from './bloom-command.ts';

/** How to create a filter that is missing. */
interface Creation {
  capacity: number;
  errorRate: number;
  expansion: number;
  isScaling: boolean;
  isAllowed: boolean;
}

const DEFAULT_CREATION: Readonly<Creation> = {
  capacity: 100,
  errorRate: 0.01,
  expansion: 2,
  isScaling: true,
  isAllowed: true,
};
const MAX_CAPACITY = 1 << 30;
/** As in Redis, a higher rate is lowered to this. */
const MAX_ERROR_RATE = 0.25;

function create({ args, keys }: DatasetContext, meter: Meter, creation: Creation): Steps<BloomFilter> {
  const { capacity, errorRate, expansion, isScaling, isAllowed } = creation;
  if (!isAllowed) throw new CommandError(NOT_FOUND);
  return BloomFilter.create(keys, args[1]!, newHeader(capacity, errorRate, isScaling ? expansion : 0), meter);
}

/** @param error replaces the errors of `BF.RESERVE`. */
function errorRateIn(argument: Buffer, error?: string): number {
  const rate = argument.length > MAX_TEXT_BYTES ? undefined : parseDouble(argument.toString('latin1'), true);
  if (rate === undefined) throw new CommandError(error ?? 'ERR bad error rate');
  if (rate <= 0 || rate >= 1)
    throw new CommandError(error ?? 'ERR error rate must be in the range (0.000000, 1.000000)');
  return Math.min(rate, MAX_ERROR_RATE);
}

/** @param error replaces the errors of `BF.RESERVE`. */
function settingIn(argument: Buffer, name: 'capacity' | 'expansion', error?: string): number {
  const [min, max] = name === 'capacity' ? [1, MAX_CAPACITY] : [0, MAX_EXPANSION];
  const value = integerOf(argument, error ?? `ERR bad ${name}`);
  if (value < min || value > max) throw new CommandError(error ?? `ERR ${name} must be in the range [${min}, ${max}]`);
  return value;
}

function itemsFrom({ args }: DatasetContext, first: number): readonly Buffer[] {
  const items = args.slice(first);
  if (items.some(({ length }) => length > MAX_ITEM_BYTES))
    throw new CommandError(`ERR an item has at most ${MAX_ITEM_BYTES} bytes`);
  return items;
}

const RESERVE: DatasetCommand = {
  ...BLOOM_WRITE,
  name: 'bf.reserve',
  usage: 'key error-rate capacity [EXPANSION expansion] [NONSCALING]',
  complexity: 'O(N) where N is the capacity',
  summary: 'Create an empty Bloom filter',
  run: metered(function* (context, meter) {
    const { args, keys, reply } = context;
    if (args.length > 7) throw new CommandError(wrongArity('bf.reserve'));
    const creation = {
      ...DEFAULT_CREATION,
      errorRate: errorRateIn(args[2]!),
      capacity: settingIn(args[3]!, 'capacity'),
    };
    let expansion: number | undefined;
    for (let i = 4; i < args.length; i++) {
      const option = keywordIn(args[i]!, ['expansion', 'nonscaling']);
      if (option === undefined) throw new CommandError(SYNTAX_ERROR);
      if (option === 'nonscaling') creation.isScaling = false;
      else if (++i === args.length) throw new CommandError('ERR no expansion');
      else expansion = settingIn(args[i]!, 'expansion');
    }
    if (expansion && !creation.isScaling) throw new CommandError('Nonscaling filters cannot expand');
    if (BloomFilter.open(keys, args[1]!, meter) !== undefined) throw new CommandError('ERR item exists');
    yield* create(context, meter, { ...creation, expansion: expansion ?? creation.expansion });
    reply.ok();
  }),
};

const ADD: DatasetCommand = {
  ...BLOOM_WRITE,
  name: 'bf.add',
  usage: 'key item',
  summary: 'Add an item to a Bloom filter',
  run: metered(function* (context, meter) {
    const [item] = itemsFrom(context, 2);
    const filter =
      BloomFilter.open(context.keys, context.args[1]!, meter) ?? (yield* create(context, meter, DEFAULT_CREATION));
    context.reply.boolean(yield* filter.add(item!));
  }),
};

const MADD: DatasetCommand = {
  ...BLOOM_WRITE,
  name: 'bf.madd',
  usage: 'key item...',
  summary: 'Add items to a Bloom filter',
  run: metered((context, meter) => addAll(context, meter, itemsFrom(context, 2), DEFAULT_CREATION)),
};

const INSERT: DatasetCommand = {
  ...BLOOM_WRITE,
  name: 'bf.insert',
  usage: 'key [CAPACITY capacity] [ERROR error] [EXPANSION expansion] [NOCREATE] [NONSCALING] ITEMS item...',
  summary: 'Add items to a Bloom filter, with the settings to create it',
  run: metered(function* (context, meter) {
    const { args } = context;
    const creation = { ...DEFAULT_CREATION };
    for (let i = 2; i < args.length - 1; i++) {
      const option = keywordIn(args[i]!, ['items', 'capacity', 'error', 'expansion', 'nocreate', 'nonscaling']);
      if (option === undefined) throw new CommandError('Unknown argument received');
      if (option === 'items') return yield* addAll(context, meter, itemsFrom(context, i + 1), creation);
      if (option === 'nocreate') creation.isAllowed = false;
      else if (option === 'nonscaling') creation.isScaling = false;
      else if (option === 'error') creation.errorRate = errorRateIn(args[++i]!, 'Bad error rate');
      else creation[option] = settingIn(args[++i]!, option, `Bad ${option}`);
      if (meter.spendLinear(VALUE_UNITS + args[i]!.length)) yield;
    }
    throw new CommandError(wrongArity('bf.insert'));
  }),
};

/** As in Redis, the reply ends with an error at the first item that does not fit. */
function* addAll(context: DatasetContext, meter: Meter, items: readonly Buffer[], creation: Creation): Steps<void> {
  const { args, keys, reply } = context;
  const existing = BloomFilter.open(keys, args[1]!, meter);
  const filter = existing ?? (yield* create(context, meter, creation));
  // Each bit of an item may be in another chunk.
  keys.requireRewrite(args[1]!, items.length * filter.header.layers.at(-1)!.hashes * CHANGE_BYTES);
  const results: (boolean | CommandError)[] = [];
  try {
    for (const item of items) {
      results.push(yield* filter.add(item));
      if (meter.spendLinear(VALUE_UNITS)) yield;
    }
  } catch (error) {
    // Redis has no size limit, so an import of its writes must see the command fail.
    if (!(error instanceof CommandError) || error.message === TOO_LARGE) throw error;
    const isPartial = keys.logVersion >= SINCE.partialErrors && (existing === undefined || results.includes(true));
    results.push(isPartial ? new CommandError(afterChanges(error.message)) : error);
  }
  reply.array(results.length);
  for (const result of results)
    if (result instanceof CommandError) reply.error(result.message);
    else reply.boolean(result);
}

/** As in Redis, a key of another type contains nothing. */
function* checkAll(context: DatasetContext, meter: Meter): Steps<void> {
  const { args, keys, reply } = context;
  const filter = keys.find(args[1]!)?.type === BLOOM_TYPE_NAME ? BloomFilter.open(keys, args[1]!, meter) : undefined;
  for (const item of itemsFrom(context, 2)) {
    reply.boolean(filter?.has(item) === true);
    if (meter.spendLinear(VALUE_UNITS)) yield;
  }
}

const EXISTS: DatasetCommand = {
  ...BLOOM_READ,
  name: 'bf.exists',
  usage: 'key item',
  summary: 'Check whether a Bloom filter may contain an item',
  run: metered(checkAll),
};

const MEXISTS: DatasetCommand = {
  ...BLOOM_READ,
  name: 'bf.mexists',
  usage: 'key item...',
  summary: 'Check whether a Bloom filter may contain each item',
  run: metered(function* (context, meter) {
    context.reply.array(context.args.length - 2);
    yield* checkAll(context, meter);
  }),
};

export const ADD_EXISTS_COMMANDS: readonly DatasetCommand[] = [RESERVE, ADD, MADD, INSERT, EXISTS, MEXISTS];
