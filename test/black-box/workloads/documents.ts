import type { Workload } from '../load.ts';
import type { NodeProcess } from '../node-process.ts';
import { outcomeOf, STRONG } from '../outcome.ts';
import { shown } from '../resp.ts';
import { times } from '../rng.ts';
import { SHARED } from '../stage.ts';
import { Finding } from '../watchdog.ts';
import { StagedWorkload } from './staged-workload.ts';

/** Counts in a document, and adds each count to a scaling Bloom filter, which must have the one before. */
const COUNT = `
  redis.call('JSON.SET', KEYS[1], '$', '{"recent":[],"count":0}', 'NX')
  local count = tonumber(redis.call('JSON.NUMINCRBY', KEYS[1], 'count', 1))
  if redis.call('JSON.ARRAPPEND', KEYS[1], 'recent', cjson.encode({count, ARGV[1]})) > 20 then
    redis.call('JSON.DEL', KEYS[1], '$.recent[?@[0] < ' .. count - 10 .. ']')
  end
  redis.call('BF.INSERT', KEYS[2], 'CAPACITY', 2, 'EXPANSION', 20, 'ITEMS', count)
  return {count, redis.call('BF.EXISTS', KEYS[2], math.max(1, count - 1))}`;

/** JSON and Bloom filters, which the Redis of the comparison lacks. The final checks compare their replicas and backups. */
export class Documents extends StagedWorkload implements Workload {
  readonly name = 'documents';
  /** For each document: its last count, and the scripts that have run or may have run. */
  readonly #counts = times(4, () => ({ last: 0, most: 0 }));

  async step(): Promise<void> {
    const ready = this.readyNodes;
    if (ready.length > 0) await this.#count(this.rng.pick(ready));
    await this.stage.watchdog.pause(50);
  }

  async finish(): Promise<void> {
    for (const node of this.stage.cluster.nodes) await this.#count(node);
  }

  async #count(node: NodeProcess): Promise<void> {
    const commands = this.#counts.map((_, i) => [
      'EVAL',
      COUNT,
      '2',
      `${SHARED}document:{${i}}`,
      `${SHARED}filter:{${i}}`,
      'x'.repeat(this.rng.between(1, 10 ** (i + 1))),
    ]);
    const replies = await node.visit(STRONG, client => client.pipeline(commands));
    for (const [i, counts] of this.#counts.entries()) {
      const outcome = outcomeOf(replies[i], STRONG);
      if (outcome !== 'refused') counts.most++;
      if (outcome !== 'ran') continue;
      const count = Number(/^\*2\r\n:(\d+)\r\n:1\r\n$/.exec(replies[i]!)?.[1]);
      if (!(count > counts.last && count <= counts.most))
        throw new Finding(
          `${node.name} answered ${shown(replies[i])} for document ${i}; expected a count from ${counts.last + 1} to ${counts.most}, and 1`,
        );
      counts.last = count;
      this.stage.tally.add('document updates');
    }
  }
}
