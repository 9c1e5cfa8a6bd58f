import { parseInteger } from '../../protocol/resp/int64.ts';
import type { MemberSet } from '../../types/collections/interfaces.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { requireDisk } from '../../types/dataset/require-disk.ts';
import { OPEN_KEY_BYTES } from '../../types/dataset/require-memory.ts';
import { type DatasetCommand, EVERY_ARGUMENT, NO_KEYS } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { SET_DEFAULTS } from './sadd-smembers.ts';
import { addSelection, allOf, replyMembers, replySelection, replySize, type Selection } from './set-selection.ts';

const SET_ALGEBRA_DEFAULTS = {
  ...SET_DEFAULTS,
  usage: 'key...',
  flags: ['readonly'],
  keys: EVERY_ARGUMENT,
  keyFlags: ['RO', 'access'],
} as const;

const STORE_DEFAULTS = {
  ...SET_ALGEBRA_DEFAULTS,
  usage: 'destination key...',
  flags: ['write', 'denyoom'],
  keyFlags: ['OW', 'update'],
  laterKeyFlags: ['RO', 'access'],
} as const;

const SINTER: DatasetCommand = {
  ...SET_ALGEBRA_DEFAULTS,
  name: 'sinter',
  summary: 'Return the intersection of sets',
  run: ({ args, keys, reply }) =>
    openSets(keys, args.slice(1), sets => replySelection(keys, reply, intersectionOf(sets))),
};

const SINTERSTORE: DatasetCommand = {
  ...STORE_DEFAULTS,
  name: 'sinterstore',
  keyFlags: ['RW', 'update'],
  summary: 'Like SINTER, but store the result in a key',
  run: context => openSets(context.keys, context.args.slice(2), sets => store(context, intersectionOf(sets))),
};

const SINTERCARD: DatasetCommand = {
  ...SET_ALGEBRA_DEFAULTS,
  name: 'sintercard',
  usage: 'numkeys key... [LIMIT limit]',
  flags: ['readonly', 'movablekeys'],
  keys: NO_KEYS,
  keyCountAt: 1,
  summary: 'Count the members of the intersection of sets',
  run({ args, keys, reply }) {
    const count = parseInteger(args[1]!) ?? 0;
    if (count < 1) return reply.error('ERR numkeys should be greater than 0');
    if (count > args.length - 2) return reply.error("ERR Number of keys can't be greater than number of args");
    const limit = parseLimit(args.slice(2 + count));
    if (typeof limit === 'string') return reply.error(limit);
    openSets(keys, args.slice(2, 2 + count), sets => replySize(keys, reply, intersectionOf(sets), limit));
  },
};

/** Parses `[LIMIT limit]`, which may be repeated. @returns the limit or an error. */
function parseLimit(options: readonly Buffer[]): number | string {
  let limit = 0;
  for (let i = 0; i < options.length; i += 2) {
    if (!isKeyword(options[i]!, 'limit') || i + 1 === options.length) return SYNTAX_ERROR;
    limit = parseInteger(options[i + 1]!) ?? -1;
    if (limit < 0) return "ERR LIMIT can't be negative";
  }
  return limit;
}

const SUNION: DatasetCommand = {
  ...SET_ALGEBRA_DEFAULTS,
  name: 'sunion',
  summary: 'Return the union of sets',
  run: ({ args, keys, reply }) =>
    openSets(keys, args.slice(1), sets => {
      const union = keys.scratchSet();
      addSelection(keys, allOf(sets), union, () => replyMembers(keys, reply, union));
    }),
};

const SUNIONSTORE: DatasetCommand = {
  ...STORE_DEFAULTS,
  name: 'sunionstore',
  summary: 'Like SUNION, but store the result in a key',
  run: context => openSets(context.keys, context.args.slice(2), sets => store(context, allOf(sets))),
};

const SDIFF: DatasetCommand = {
  ...SET_ALGEBRA_DEFAULTS,
  name: 'sdiff',
  summary: 'Return the difference between the first set and the others',
  run: ({ args, keys, reply }) =>
    openSets(keys, args.slice(1), sets => subtract(keys, sets, rest => replySelection(keys, reply, rest))),
};

const SDIFFSTORE: DatasetCommand = {
  ...STORE_DEFAULTS,
  name: 'sdiffstore',
  summary: 'Like SDIFF, but store the result in a key',
  run: context =>
    openSets(context.keys, context.args.slice(2), sets => subtract(context.keys, sets, rest => store(context, rest))),
};

/** @throws CommandError if one of the keys has a value of another type. */
function openSets(keys: DatasetKeys, names: readonly Buffer[], done: (sets: readonly MemberSet[]) => void): void {
  keys.memory.hold(OPEN_KEY_BYTES * names.length, 'heap');
  const sets: MemberSet[] = [];
  const open = (i: number) => sets.push(keys.open(names[i]!, 'set'));
  eachInSlices(keys, names.length, open, () => done(sets));
}

/** Stores the selection in the destination, which may be one of the sources, and replies with its size. */
function store({ args, keys, reply }: DatasetContext, selection: Selection): void {
  const stored = keys.create(args[1]!, 'set');
  addSelection(keys, selection, stored, bytes => {
    requireDisk(keys, bytes, bytes);
    reply.integer(stored.size);
  });
}

/** Looks up each member of the smallest set in the others. */
function intersectionOf(sets: readonly MemberSet[]): Selection {
  const [smallest, ...others] = sets.toSorted((a, b) => a.size - b.size);
  return {
    set: smallest!,
    has: member => others.every(other => other.has(member)),
    lookups: Math.max(1, others.length),
  };
}

/**
 * Selects the members that only the first set has. Looks up each in all other sets, or, if those are small, in their
 * union.
 */
function subtract(keys: DatasetKeys, sets: readonly MemberSet[], done: (rest: Selection) => void): void {
  const [first, ...others] = sets as [MemberSet, ...MemberSet[]];
  const members = sets.reduce((sum, { size }) => sum + size, 0);
  // As in Redis: most lookups end early, because a member is in one of the larger sets.
  if ((first.size * sets.length) / 2 <= members) {
    const largestFirst = others.toSorted((a, b) => b.size - a.size);
    const has = (member: Buffer): boolean => !largestFirst.some(other => other.has(member));
    return done({ set: first, has, lookups: Math.max(1, others.length) });
  }
  const removed = keys.scratchSet();
  addSelection(keys, allOf(others), removed, () =>
    done({ set: first, has: member => !removed.has(member), lookups: 1 }),
  );
}

export const SINTER_SUNION_COMMANDS: readonly DatasetCommand[] = [
  SINTER,
  SINTERSTORE,
  SINTERCARD,
  SUNION,
  SUNIONSTORE,
  SDIFF,
  SDIFFSTORE,
];
