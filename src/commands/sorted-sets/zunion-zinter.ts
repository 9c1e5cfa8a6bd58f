import { type DatasetCommand, NO_KEYS } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { countCommon, difference, intersection, type SetOperation, union } from './set-operations.ts';
import { SORTED_SET_DEFAULTS } from './sorted-set-command.ts';
import { openSets, type SetOption } from './weighted-sets.ts';

const READ_DEFAULTS = {
  ...SORTED_SET_DEFAULTS,
  arity: -3,
  flags: ['readonly', 'movablekeys'],
  keys: NO_KEYS,
  keyCountAt: 1,
  keyFlags: ['RO', 'access'],
} as const;

const STORE_DEFAULTS = {
  ...SORTED_SET_DEFAULTS,
  arity: -4,
  flags: ['write', 'denyoom', 'movablekeys'],
  keyCountAt: 2,
  keyFlags: ['OW', 'update'],
  laterKeyFlags: ['RO', 'access'],
} as const;

const OPTIONS = '[WEIGHTS weight...] [AGGREGATE (SUM|MIN|MAX)]';
const WEIGHTED: readonly SetOption[] = ['weights', 'aggregate'];

const ZUNION: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'zunion',
  usage: `numkeys key... ${OPTIONS} [WITHSCORES]`,
  summary: 'Return the union of sorted sets, with aggregated scores',
  run: context => replyResult(context, 'zunion', union, [...WEIGHTED, 'withscores']),
};

const ZINTER: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'zinter',
  usage: `numkeys key... ${OPTIONS} [WITHSCORES]`,
  summary: 'Return the intersection of sorted sets, with aggregated scores',
  run: context => replyResult(context, 'zinter', intersection, [...WEIGHTED, 'withscores']),
};

const ZDIFF: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'zdiff',
  usage: 'numkeys key... [WITHSCORES]',
  summary: 'Return the difference between the first sorted set and the others',
  run: context => replyResult(context, 'zdiff', difference, ['withscores']),
};

function replyResult(
  context: DatasetContext,
  name: string,
  operation: SetOperation,
  options: readonly SetOption[],
): void {
  const { args, keys } = context;
  openSets(keys, args.slice(1), name, options, query =>
    operation(keys, query, result => result.reply(context, query.withScores)),
  );
}

const ZINTERCARD: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'zintercard',
  usage: 'numkeys key... [LIMIT limit]',
  summary: 'Count the members of the intersection of sorted sets',
  run({ args, keys, reply }) {
    openSets(keys, args.slice(1), 'zintercard', ['limit'], query =>
      countCommon(keys, query, count => reply.integer(count)),
    );
  },
};

const ZUNIONSTORE: DatasetCommand = {
  ...STORE_DEFAULTS,
  name: 'zunionstore',
  usage: `destination numkeys key... ${OPTIONS}`,
  summary: 'Like ZUNION, but store the result in a key',
  run: context => storeResult(context, 'zunionstore', union, WEIGHTED),
};

const ZINTERSTORE: DatasetCommand = {
  ...STORE_DEFAULTS,
  name: 'zinterstore',
  usage: `destination numkeys key... ${OPTIONS}`,
  summary: 'Like ZINTER, but store the result in a key',
  run: context => storeResult(context, 'zinterstore', intersection, WEIGHTED),
};

const ZDIFFSTORE: DatasetCommand = {
  ...STORE_DEFAULTS,
  name: 'zdiffstore',
  usage: 'destination numkeys key...',
  summary: 'Like ZDIFF, but store the result in a key',
  run: context => storeResult(context, 'zdiffstore', difference, []),
};

function storeResult(
  context: DatasetContext,
  name: string,
  operation: SetOperation,
  options: readonly SetOption[],
): void {
  const { args, keys } = context;
  openSets(keys, args.slice(2), name, options, query =>
    operation(keys, query, result => result.store(context, args[1]!)),
  );
}

export const ZUNION_ZINTER_COMMANDS: readonly DatasetCommand[] = [
  ZUNION,
  ZINTER,
  ZDIFF,
  ZINTERCARD,
  ZUNIONSTORE,
  ZINTERSTORE,
  ZDIFFSTORE,
];
