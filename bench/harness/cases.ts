import type { BenchmarkCommand } from './redis-benchmark.ts';

/** The servers that are compared. */
export interface Setting {
  readonly id: 'one' | 'one-sync' | 'one-batched' | 'one-strong' | 'three-eventual' | 'three-quorum' | 'three-strong';
  readonly title: string;
  /** The number of Coterie nodes. */
  readonly nodes: number;
  /** The database number used on Coterie. On Redis it is 0. */
  readonly keyspace: number;
  readonly redisReplicas: number;
  /** Whether the plain server is measured too. */
  readonly withPlain: boolean;
  /**
   * The durability of Coterie's keyspaces. Redis uses `appendfsync always` for `sync`, and `everysec` for `batched`.
   */
  readonly durability: 'none' | 'batched' | 'sync';
}

export interface Case {
  readonly setting: Setting;
  /** `BULLMQ` is an empty job of that queue. */
  readonly command: BenchmarkCommand | 'BULLMQ';
  readonly pipeline: number;
  /** The target for Coterie ÷ Redis, if there is one. */
  readonly target: number | undefined;
}

export const COMMANDS = ['SET', 'GET'] as const satisfies readonly BenchmarkCommand[];
export const PIPELINES = [1, 16, 100] as const;

/** Run only on strong keyspaces, at one pipeline depth, and ordered so that reads and pops find elements. */
const FURTHER_COMMANDS: Partial<Record<Setting['id'], readonly BenchmarkCommand[]>> = {
  'one-strong': ['INCR', 'HSET', 'LPUSH', 'EVALSHA'],
  'three-strong': ['HSET', 'HGET', 'LPUSH', 'RPOP', 'ZADD'],
};
const FURTHER_PIPELINE = 16;

export const SETTINGS: readonly Setting[] = [
  {
    id: 'one',
    title: 'One node against one Redis',
    nodes: 1,
    keyspace: 0,
    redisReplicas: 0,
    withPlain: true,
    durability: 'none',
  },
  {
    id: 'one-sync',
    title:
      'One node that keeps keyspace 0 on disk with `durability: sync`, against one Redis with `appendfsync always`',
    nodes: 1,
    keyspace: 0,
    redisReplicas: 0,
    withPlain: true,
    durability: 'sync',
  },
  {
    id: 'one-batched',
    title: 'The same with `durability: batched`, against `appendfsync everysec`',
    nodes: 1,
    keyspace: 0,
    redisReplicas: 0,
    withPlain: true,
    durability: 'batched',
  },
  {
    id: 'one-strong',
    title: 'One node, keyspace 3 (strong), against one Redis',
    nodes: 1,
    keyspace: 3,
    redisReplicas: 0,
    withPlain: false,
    durability: 'none',
  },
  {
    id: 'three-eventual',
    title: 'Three nodes, keyspace 0 (W = 1, R = 1), against Redis with two replicas',
    nodes: 3,
    keyspace: 0,
    redisReplicas: 2,
    withPlain: false,
    durability: 'none',
  },
  {
    id: 'three-quorum',
    title: 'Three nodes, keyspace 1 (W = 2, R = 2), against Redis with two replicas',
    nodes: 3,
    keyspace: 1,
    redisReplicas: 2,
    withPlain: false,
    durability: 'none',
  },
  {
    id: 'three-strong',
    title: 'Three nodes, keyspace 3 (strong), against Redis with two replicas',
    nodes: 3,
    keyspace: 3,
    redisReplicas: 2,
    withPlain: false,
    durability: 'none',
  },
];

/** Targets by `setting command pipeline`. */
const TARGETS: ReadonlyMap<string, number> = new Map([
  ['one SET 1', 1],
  ['one SET 16', 0.9],
  ['one SET 100', 0.9],
  ['one GET 1', 1],
  ['one GET 16', 0.9],
  ['one GET 100', 0.9],
  ['one-sync SET 1', 0.8],
  ['one-batched SET 16', 0.5],
  ['one-strong SET 16', 0.55],
  ['one-strong GET 16', 0.6],
  ['one-strong INCR 16', 0.5],
  ['one-strong HSET 16', 0.4],
  ['one-strong LPUSH 16', 0.4],
  ['one-strong EVALSHA 16', 0.4],
  ['three-eventual SET 16', 0.5],
  ['three-quorum SET 1', 0.5],
  ['three-quorum SET 16', 0.45],
  ['three-quorum GET 16', 0.45],
  ['three-strong SET 16', 0.5],
  ['three-strong HSET 16', 0.35],
  ['three-strong HGET 16', 0.35],
  ['three-strong LPUSH 16', 0.35],
  ['three-strong RPOP 16', 0.35],
  ['three-strong ZADD 16', 0.35],
  ['three-strong BULLMQ 1', 0.3],
]);

const ALL_CASES: readonly Case[] = SETTINGS.flatMap(setting => {
  const caseOf = (command: Case['command'], pipeline: number): Case => {
    return { setting, command, pipeline, target: TARGETS.get(`${setting.id} ${command} ${pipeline}`) };
  };
  return [
    ...COMMANDS.flatMap(command => PIPELINES.map(pipeline => caseOf(command, pipeline))),
    ...(FURTHER_COMMANDS[setting.id] ?? []).map(command => caseOf(command, FURTHER_PIPELINE)),
    ...(setting.id === 'three-strong' ? [caseOf('BULLMQ', 1)] : []),
  ];
});

/** Extracts a case's setting, command and pipeline as `--only` spells them. */
const WORD_OF: ReadonlyArray<(each: Case) => string> = [
  each => each.setting.id,
  each => each.command.toLowerCase(),
  each => `p${each.pipeline}`,
];

/**
 * The cases that match a filter such as `one,set,p1,p16`. A filter has settings, commands and pipelines. If it has none
 * of a kind, all of that kind match.
 *
 * @throws an Error for an unknown word.
 */
export function chooseCases(only: string): readonly Case[] {
  const words = only.split(',').filter(word => word !== '');
  const known = WORD_OF.map(wordOf => new Set(ALL_CASES.map(wordOf)));
  const unknown = words.find(word => !known.some(kind => kind.has(word)));
  if (unknown !== undefined) {
    const allowed = known.flatMap(kind => [...kind]).join(', ');
    throw new Error(`--only: "${unknown}" is not allowed; expected some of ${allowed}`);
  }
  return ALL_CASES.filter(each =>
    WORD_OF.every((wordOf, kind) => {
      const mentioned = words.filter(word => known[kind]!.has(word));
      return mentioned.length === 0 || mentioned.includes(wordOf(each));
    }),
  );
}
