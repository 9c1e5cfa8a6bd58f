import { createHash } from 'node:crypto';
import { STRONG } from '../outcome.ts';
import type { Args, Reply } from '../resp.ts';
import { times } from '../rng.ts';
import { Errors, labelledValue, type Trial } from './scenario.ts';

const VALUE_BYTES = 8_000;
/** The share of `maxmemory` that the values take. The rest is for the server's overhead. */
const FILLED = 0.85;
/** More than a Raft log keeps, so that the follower needs a snapshot. */
const MISSED_BYTES = 64 << 20;
/** Leaves bursts to their own scenario. */
const KEYS_PER_PIPELINE = 256;

const TRANSIENT = /^-(?:UNAVAILABLE|INDETERMINATE|MISCONF)/;

/** The size of a container by docs/using/eviction.md. */
const capMibOf = (maxmemoryMib: number): number => 384 + 1.25 * maxmemoryMib;

/** A follower with nearly `maxmemory` of old data returns and gets a snapshot. No process may outgrow its container. */
export async function catchUp({ server, sizes: { catchUpMib }, watchdog, observe, measure }: Trial): Promise<void> {
  const keys = Math.floor((FILLED * catchUpMib * 2 ** 20) / VALUE_BYTES);
  const errors = new Errors();
  /** @returns a hash of the replies. */
  const run = async (node: number, count: number, commandAt: (index: number) => Args): Promise<string> => {
    const connection = server.connect(STRONG, node);
    const hash = createHash('sha1');
    for (let first = 0; first < count; first += KEYS_PER_PIPELINE) {
      const length = Math.min(KEYS_PER_PIPELINE, count - first);
      const commands = times(length, i => commandAt(first + i));
      let replies: readonly Reply[] = [];
      // Three nodes that write gigabytes to one disk may stall it. Errors under load are the subject of `bursts`.
      await watchdog.until(`${connection.peer} to accept a pipeline`, async () => {
        replies = await connection.pipeline(commands);
        return replies.find(reply => TRANSIENT.test(reply ?? ''));
      });
      for (const reply of replies) if (errors.check(reply)) hash.update(reply, 'latin1');
    }
    connection.close();
    return hash.digest('hex');
  };
  const write = (count: number, label: string): Promise<string> =>
    run(0, count, i => ['SET', `key:${i % keys}`, labelledValue(`${label} ${i}`, VALUE_BYTES)]);

  await server.configure('maxmemory', `${catchUpMib}mb`);
  await write(keys, 'old');
  const follower = await server.withoutFollower(async () => {
    await write(Math.ceil(MISSED_BYTES / VALUE_BYTES), 'new');
  });
  const peakMib = server.peakResidentMib();
  measure('peak resident memory, MiB', peakMib);
  observe(`resident memory stays within ${capMibOf(catchUpMib)} MiB`, peakMib <= capMibOf(catchUpMib));
  observe("a hash of the follower's values", await run(follower, keys, i => ['GET', `key:${i}`]));
  observe('errors', `${errors}`);
}
