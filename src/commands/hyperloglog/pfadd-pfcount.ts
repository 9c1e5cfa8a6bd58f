import { cardinalityOf } from '../../protocol/hyperloglog/cardinality.ts';
import { HyperLogLog, REGISTERS } from '../../protocol/hyperloglog/hyperloglog.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { type DatasetCommand, EVERY_ARGUMENT, FIRST_ARGUMENT } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { replyBoolean } from '../core/replies.ts';

const HYPERLOGLOG_DEFAULTS = { scope: 'dataset', group: 'hyperloglog', logVersion: SINCE.dataTypes } as const;

const PFADD: DatasetCommand = {
  ...HYPERLOGLOG_DEFAULTS,
  name: 'pfadd',
  usage: 'key [element]...',
  flags: ['write', 'denyoom', 'fast'],
  keys: FIRST_ARGUMENT,
  keyFlags: ['RW', 'insert'],
  summary: 'Add elements to a HyperLogLog',
  run({ args, keys, reply, keyspace }) {
    const key = args[1]!;
    const held = copyAt(keys, key);
    const counted = held ?? HyperLogLog.empty();
    let hasChanged = held === undefined;
    const add = (from: number, to: number): void => {
      keyspace.countSteps(COST_OF_ADD * (to - from));
      for (let i = from; i < to; i++) hasChanged = counted.add(args[2 + i]!) || hasChanged;
    };
    keys.inSlices(args.length - 2, add, () => {
      if (hasChanged) keys.put(key, counted.invalidateAndGetBytes(), 'keep');
      replyBoolean(reply, hasChanged);
    });
  },
};

function copyAt(keys: DatasetKeys, key: Buffer): HyperLogLog | undefined {
  const value = keys.findString(key)?.valueInPlace();
  return value && HyperLogLog.of(Buffer.from(value));
}

const PFCOUNT: DatasetCommand = {
  ...HYPERLOGLOG_DEFAULTS,
  name: 'pfcount',
  usage: 'key...',
  flags: ['readonly'],
  keys: EVERY_ARGUMENT,
  keyFlags: ['RW', 'access'],
  keyNotes: 'Flagged RW as in Redis, although here it only reads',
  summary: 'Estimate the number of distinct elements in the union of HyperLogLogs',
  run(context) {
    const { args, keys, reply } = context;
    const value = args.length === 2 ? keys.findString(args[1]!)?.valueInPlace() : undefined;
    const cached = value && HyperLogLog.of(value).cachedCount;
    if (cached !== undefined) return reply.integer(cached);
    mergeAll(context, registers => reply.integer(cardinalityOf(registers)));
  },
};

const PFMERGE: DatasetCommand = {
  ...HYPERLOGLOG_DEFAULTS,
  name: 'pfmerge',
  usage: 'destkey [sourcekey]...',
  flags: ['write', 'denyoom'],
  keys: EVERY_ARGUMENT,
  keyFlags: ['RW', 'access', 'insert'],
  laterKeyFlags: ['RO', 'access'],
  event: 'pfadd',
  summary: 'Merge HyperLogLogs into a destination key',
  run(context) {
    const { args, keys, reply, keyspace } = context;
    const key = args[1]!;
    mergeAll(context, (registers, isOneDense) => {
      const merged = copyAt(keys, key) ?? HyperLogLog.empty();
      if (isOneDense) merged.makeDense();
      merged.raiseTo(registers);
      keyspace.countSteps(COST_OF_ADD * countRaised(registers));
      keys.put(key, merged.invalidateAndGetBytes(), 'keep');
      reply.ok();
    });
  },
};

function countRaised(registers: Uint8Array): number {
  let count = 0;
  for (let i = 0; i < REGISTERS; i++) count += Math.min(registers[i]!, 1);
  return count;
}

/** The time to merge one HyperLogLog, in steps of a time slice. */
const STEPS_PER_MERGE = 20;

/** Costs in the steps of `countSteps`. */
const COST_OF_ADD = 75;
const COST_OF_MERGE = 1_000;

/** Computes the maximum of each register over the command's keys, and whether any is dense. Skips missing keys. */
function mergeAll(
  { args, keys, keyspace }: DatasetContext,
  done: (registers: Uint8Array, isOneDense: boolean) => void,
): void {
  const registers = new Uint8Array(REGISTERS);
  let isOneDense = false;
  const merge = (from: number, to: number): void => {
    for (let i = Math.ceil(from / STEPS_PER_MERGE); i < Math.ceil(to / STEPS_PER_MERGE); i++) {
      keyspace.countSteps(COST_OF_MERGE);
      const name = args[1 + i]!;
      const value = keys.findString(name)?.valueInPlace();
      if (value === undefined) continue;
      const one = HyperLogLog.of(value);
      one.raiseAll(registers);
      isOneDense ||= one.isDense;
    }
  };
  keys.inSlices((args.length - 1) * STEPS_PER_MERGE, merge, () => done(registers, isOneDense));
}

export const HYPERLOGLOG_COMMANDS: readonly DatasetCommand[] = [PFADD, PFCOUNT, PFMERGE];
