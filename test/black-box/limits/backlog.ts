import type { Connection } from '../connection.ts';
import { STRONG } from '../outcome.ts';
import { type Args, isNull, stringsOf } from '../resp.ts';
import { times } from '../rng.ts';
import { Errors, type Trial } from './scenario.ts';

const WORKERS = 6;
const JOBS = 3_000;
const SLOW_WRITE: Args = ['EVAL', "for i = 1, 20000 do redis.call('HINCRBY', KEYS[1], i % 100, 1) end", '1', 'load'];
/** Longer than a delivery can stay unconfirmed before its job is put back. */
const LAST_POP_SECONDS = '8';

/**
 * Workers take jobs with `BRPOP` while a pipeline of slow writes keeps the server busy for many seconds. Nothing fails,
 * so each job must be delivered once.
 */
export async function backlog({ server, sizes, observe, measure }: Trial): Promise<void> {
  const producer = server.connect(STRONG);
  const errors = new Errors();
  const deliveries: string[] = [];
  /** @returns false after a timeout. */
  const pop = async (worker: Connection, seconds: string): Promise<boolean> => {
    const reply = await worker.call('BRPOP', 'jobs', seconds);
    if (!errors.check(reply)) return !worker.isClosed;
    if (!isNull(reply)) deliveries.push(stringsOf(reply)[1]!);
    return !isNull(reply);
  };

  const writes = Math.ceil((1_000 * sizes.backlogSeconds) / (await durationMsOf(producer, SLOW_WRITE)));
  await producer.must('LPUSH', 'jobs', ...times(JOBS, i => `job:${i}`));
  // Each worker holds an unconfirmed job when the backlog forms.
  const workers = times(WORKERS, i => server.connect(STRONG, i));
  await Promise.all(workers.map(worker => pop(worker, '0')));
  const startMs = performance.now();
  const load = producer.send(times(writes, () => SLOW_WRITE));
  await load[0];
  const working = workers.map(async worker => {
    while (await pop(worker, LAST_POP_SECONDS));
  });
  for (const reply of await Promise.all(load)) errors.check(reply);
  measure('length of the backlog, ms', Math.round(performance.now() - startMs));
  await Promise.all(working);
  while (await pop(producer, '1'));

  const distinct = new Set(deliveries).size;
  observe('errors', `${errors}`);
  observe('lost jobs', JOBS - distinct);
  observe('repeated jobs', deliveries.length - distinct);
}

async function durationMsOf(connection: Connection, command: Args): Promise<number> {
  const durations: number[] = [];
  for (let i = 0; i < 5; i++) {
    const startMs = performance.now();
    await connection.must(...command);
    durations.push(performance.now() - startMs);
  }
  return Math.min(...durations);
}
