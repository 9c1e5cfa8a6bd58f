import { elements, textOf } from '../../compatibility/replies.ts';
import type { Connection } from '../connection.ts';
import { DATABASES } from '../outcome.ts';
import { isNull } from '../resp.ts';
import { times } from '../rng.ts';
import { Errors, labelledValue, type Trial } from './scenario.ts';

const POLICIES = ['lru', 'lfu', 'random']
  .flatMap(order => [`allkeys-${order}`, `volatile-${order}`])
  .concat('volatile-ttl');
const MAX_BYTES = 4 << 20;
const PERSISTENT = times(20, i => `persistent:${i}`);

/**
 * Small values fill the cache and are read. Each large value must then displace thousands of keys, of which none is
 * cold.
 */
const WAVES = [
  { keys: 22_000, meanBytes: 100, inFlight: 500, reads: 3 },
  { keys: 24, meanBytes: 250_000, inFlight: 1, reads: 3 },
  { keys: 600, meanBytes: 4_000, inFlight: 20, reads: 0 },
];
const KEYS_PER_READ = 500;

/** Writes more than twice the limit under each policy that evicts. Every key that is written can be evicted. */
export async function fullCache(trial: Trial): Promise<void> {
  const { server, sizes, observe } = trial;
  const count = Math.min(POLICIES.length, sizes.cachePolicies ?? POLICIES.length);
  await server.configure('maxmemory', `${MAX_BYTES}`);
  for (const db of DATABASES)
    for (let i = 0; i < count; i++) {
      const policy = POLICIES[(db * count + i) % POLICIES.length]!;
      await server.configure('maxmemory-policy', policy);
      const named: Trial['observe'] = (name, value) => observe(`${policy}, database ${db}: ${name}`, value);
      await overfill({ ...trial, observe: named }, server.connect(db, i), policy);
    }
}

async function overfill({ rng, observe, watchdog }: Trial, connection: Connection, policy: string): Promise<void> {
  const errors = new Errors();
  /** The size of each value that may still be stored. */
  const stored = new Map<string, number>();
  let [written, wrongValues] = [0, 0];
  const checkValue = (key: string, reply: string): void => {
    if (isNull(reply)) stored.delete(key);
    else if (textOf(reply) !== labelledValue(key, stored.get(key)!)) wrongValues++;
  };
  const readAll = async (): Promise<void> => {
    const keys = [...stored.keys()];
    for (let first = 0; first < keys.length; first += KEYS_PER_READ) {
      const some = keys.slice(first, first + KEYS_PER_READ);
      const reply = await connection.call('MGET', ...some);
      if (errors.check(reply)) for (const [i, value] of elements(reply).entries()) checkValue(some[i]!, value);
    }
  };
  const write = async (sizes: readonly number[]): Promise<void> => {
    const entries = sizes.map(bytes => [`key:${written++}`, bytes] as const);
    const ttl = (): string => `${rng.between(3_600, 7_200)}`;
    const replies = await connection.pipeline(
      entries.map(([key, bytes]) => ['SET', key, labelledValue(key, bytes), 'EX', ttl()]),
    );
    for (const [i, [key, bytes]] of entries.entries()) if (errors.check(replies[i])) stored.set(key, bytes);
  };

  await connection.must('FLUSHDB');
  for (const key of PERSISTENT) await connection.must('SET', key, 'value');
  for (const { keys, meanBytes, inFlight, reads } of WAVES) {
    for (let i = 0; i < keys; i += inFlight)
      await write(times(inFlight, () => rng.between(meanBytes / 2, 1.5 * meanBytes)));
    for (let i = 0; i < reads; i++) await readAll();
  }
  await watchdog.until(`${connection.peer} to evict under ${policy}`, async () => {
    await readAll();
    const bytes = [...stored.values()].reduce((sum, each) => sum + each, 0);
    return bytes <= MAX_BYTES ? undefined : `it has ${bytes} bytes of values`;
  });
  observe('errors', `${errors}`);
  observe('wrong values', wrongValues);
  observe('some keys are left', stored.size > 0);
  if (policy.startsWith('volatile')) observe('keys without a TTL', await connection.must('EXISTS', ...PERSISTENT));
  await connection.must('FLUSHDB');
}
