import { elements, textOf } from '../../compatibility/replies.ts';
import type { Connection } from '../connection.ts';
import { STRONG } from '../outcome.ts';
import { type Args, stringsOf, succeeded } from '../resp.ts';
import { times } from '../rng.ts';
import { Errors, type Trial } from './scenario.ts';

/** No key has a TTL, so none of these can evict. */
const POLICIES = ['noeviction', 'volatile-lru', 'volatile-lfu', 'volatile-random', 'volatile-ttl'];
const JOBS = 200;
const FILLER = 'x'.repeat(200);
const FILLERS_PER_STEP = 500;

/** Commands that create the key, from the sources that `SOURCES` writes. */
const CREATIONS: readonly ((key: string) => Args)[] = [
  key => ['SET', key, FILLER],
  key => ['HSET', key, 'field', FILLER],
  key => ['RPUSH', key, FILLER],
  key => ['XADD', key, '*', 'field', FILLER],
  key => ['SETBIT', key, '4000', '1'],
  key => ['SETRANGE', key, '100', FILLER],
  key => ['COPY', 'list', key],
  key => ['SORT', 'list', 'STORE', key],
  key => ['SUNIONSTORE', key, 'set'],
  key => ['ZUNIONSTORE', key, '1', 'zset'],
  key => ['ZRANGESTORE', key, 'zset', '0', '-1'],
];
const SOURCES: readonly Args[] = [
  ['RPUSH', 'list', ...times(50, String)],
  ['SADD', 'set', ...times(50, i => `member${i}`)],
  ['ZADD', 'zset', ...times(50, i => [`${i}`, `member${i}`]).flat()],
];

const MOVE = "redis.call('LREM', KEYS[1], 1, ARGV[1]) return redis.call(unpack(ARGV, 2))";

/** Ways to remove a job from the list `todo` and create its key, as one unit. */
const MOVES: Readonly<Record<string, (job: string, creation: Args) => Args[]>> = {
  transactions: (job, creation) => [['MULTI'], ['LREM', 'todo', '1', job], creation, ['EXEC']],
  scripts: (job, creation) => [['EVAL', MOVE, '1', 'todo', job, ...creation]],
  'scripts with flags': (job, creation) => [['EVAL', `#!lua\n${MOVE}`, '1', 'todo', job, ...creation]],
};

/**
 * Fills the memory with keys that cannot be evicted, and moves jobs while it hovers around the limit. A job is in
 * exactly one place unless a transaction or script has run in part.
 */
export async function fullMemory(trial: Trial): Promise<void> {
  const { server, observe } = trial;
  await server.configure('maxmemory', '4mb');
  for (const [i, policy] of POLICIES.entries()) {
    await server.configure('maxmemory-policy', policy);
    await moveJobs(
      { ...trial, observe: (name, value) => observe(`${policy}: ${name}`, value) },
      server.connect(STRONG, i),
    );
  }
}

async function moveJobs({ rng, observe }: Trial, connection: Connection): Promise<void> {
  const kinds = Object.keys(MOVES);
  const jobs = times(JOBS, i => ({ name: `job:${i}`, kind: rng.pick(kinds) }));
  await connection.must('FLUSHDB');
  for (const source of SOURCES) await connection.must(...source);
  await connection.must('RPUSH', 'todo', ...jobs.map(({ name }) => name));
  let fillers = await fill(connection);

  const allowOom = '#!lua flags=allow-oom\nreturn redis.call(unpack(ARGV))';
  const allowed = CREATIONS.map((create, i) => ['EVAL', allowOom, '0', ...create(`allowed:${i}`)]);
  const refusals = new Errors();
  for (const reply of await connection.pipeline(allowed)) refusals.check(reply);
  observe('errors of scripts with allow-oom', `${refusals}`);

  const others = new Errors();
  for (const { name, kind } of jobs) {
    const replies = await connection.pipeline(MOVES[kind]!(name, rng.pick(CREATIONS)(name)));
    if (!replies.some(reply => reply?.includes('OOM '))) others.check(replies.at(-1));
    else if (fillers > 0) await connection.must('DEL', ...times(rng.between(1, 8), () => `filler:${--fillers}`));
  }
  observe('errors other than OOM', `${others}`);

  const waiting = new Set(stringsOf(await connection.must('LRANGE', 'todo', '0', '-1')));
  const created = await connection.pipeline(jobs.map(({ name }) => ['EXISTS', name]));
  const misplaced = jobs.filter(({ name }, i) => waiting.has(name) === (created[i] === ':1\r\n'));
  for (const kind of kinds) observe(`${kind} that ran in part`, misplaced.filter(job => job.kind === kind).length);
  observe('some jobs were moved, and some refused', waiting.size > 0 && waiting.size < JOBS);

  await connection.must('DEL', ...times(2_000, i => `filler:${i}`));
  const [, , result] = await connection.pipeline([['MULTI'], ['SET', 'again', FILLER], ['EXEC']]);
  observe('a write after deleting keys', succeeded(result) ? textOf(elements(result)[0]!) : String(result));
}

/** Writes until the server refuses. @returns the number of keys that were sent. */
async function fill(connection: Connection): Promise<number> {
  for (let count = 0; ;) {
    const replies = await connection.pipeline(times(FILLERS_PER_STEP, () => ['SET', `filler:${count++}`, FILLER]));
    if (replies.some(reply => reply === undefined || reply.startsWith('-OOM'))) return count;
  }
}
