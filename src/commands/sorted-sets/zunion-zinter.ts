import { type DatasetCommand, NO_KEYS } from '../core/command.ts';
import { countCommon, difference, intersection, type SetOperation, union } from './set-operations.ts';
import { SORTED_SET_DEFAULTS } from './sorted-set-command.ts';
import { openSets, type SetOption } from './weighted-sets.ts';

const READ_DEFAULTS = {
  ...SORTED_SET_DEFAULTS,
  flags: ['readonly', 'movablekeys'],
  keys: NO_KEYS,
  keyCountAt: 1,
  keyFlags: ['RO', 'access'],
} as const;

/** The options of an operation, and their syntax. */
interface Options {
  readonly names: readonly SetOption[];
  readonly usage: string;
}

const WEIGHTED: Options = {
  names: ['weights', 'aggregate'],
  usage: ' [WEIGHTS weight...] [AGGREGATE (SUM|MIN|MAX|COUNT)]',
};
const UNWEIGHTED: Options = { names: [], usage: '' };

function readCommand(name: string, operation: SetOperation, options: Options, summary: string): DatasetCommand {
  return {
    ...READ_DEFAULTS,
    name,
    usage: `numkeys key...${options.usage} [WITHSCORES]`,
    summary,
    run(context) {
      const { args, keys } = context;
      openSets(keys, args.slice(1), name, [...options.names, 'withscores'], query =>
        operation(keys, query, result => result.reply(context, query.withScores)),
      );
    },
  };
}

function storeCommand(name: string, operation: SetOperation, options: Options, summary: string): DatasetCommand {
  return {
    ...SORTED_SET_DEFAULTS,
    name,
    usage: `destination numkeys key...${options.usage}`,
    flags: ['write', 'denyoom', 'movablekeys'],
    keyCountAt: 2,
    keyFlags: ['OW', 'update'],
    laterKeyFlags: ['RO', 'access'],
    summary,
    run(context) {
      const { args, keys } = context;
      openSets(keys, args.slice(2), name, options.names, query =>
        operation(keys, query, result => result.store(context, args[1]!)),
      );
    },
  };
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

export const ZUNION_ZINTER_COMMANDS: readonly DatasetCommand[] = [
  readCommand('zunion', union, WEIGHTED, 'Return the union of sorted sets, with aggregated scores'),
  readCommand('zinter', intersection, WEIGHTED, 'Return the intersection of sorted sets, with aggregated scores'),
  readCommand('zdiff', difference, UNWEIGHTED, 'Return the difference between the first sorted set and the others'),
  ZINTERCARD,
  storeCommand('zunionstore', union, WEIGHTED, 'Like ZUNION, but store the result in a key'),
  storeCommand('zinterstore', intersection, WEIGHTED, 'Like ZINTER, but store the result in a key'),
  storeCommand('zdiffstore', difference, UNWEIGHTED, 'Like ZDIFF, but store the result in a key'),
];
