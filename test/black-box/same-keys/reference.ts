import type { Result } from '../commands/batch.ts';
import { judge, replayOf } from '../commands/replay.ts';
import type { Connection } from '../connection.ts';
import { type Content, contentsOf, differenceOf } from '../contents.ts';
import { shown, shownCommand, shownDifference } from '../resp.ts';

/** A real Redis as the specification of what the nodes may do. Its methods return a difference, or undefined. */
export class Reference {
  readonly #redis: Connection;
  /** The longest delay of a replay so far. A relative TTL has begun up to this much later in Redis. */
  #delayMs = 0;

  constructor(redis: Connection) {
    this.#redis = redis;
  }

  /** Runs the commands that the nodes have run, and compares the replies. */
  async replay(results: readonly Result[], sentAtMs: number): Promise<string | undefined> {
    const replies = await this.#redis.pipeline(results.map(replayOf));
    this.#delayMs = Math.max(this.#delayMs, Date.now() - sentAtMs);
    const circumstances = { delayMs: this.#delayMs, isUncertain: () => false };
    const at = results.findIndex((result, i) => judge(result, replies[i]!, circumstances) !== 'same');
    if (at < 0) return undefined;
    const { args, reply } = results[at]!;
    return `the reply to ${shownCommand(args)} differs ${shownDifference(replies[at]!, reply!)}`;
  }

  /** Compares the keys. Redis adopts an expiry time that differs only by the delay of a replay. */
  async compare(keys: readonly string[], contents: readonly Content[]): Promise<string | undefined> {
    for (const [i, expected] of (await contentsOf(this.#redis, keys))!.entries()) {
      const { expiresAtMs } = contents[i]!;
      const adopts = expiresAtMs > 0 && Math.abs(expected.expiresAtMs - expiresAtMs) <= this.#delayMs;
      if (adopts) await this.#redis.must('PEXPIREAT', keys[i]!, `${expiresAtMs}`);
      const difference = differenceOf(adopts ? { ...expected, expiresAtMs } : expected, contents[i]!);
      if (difference !== undefined) return `${shown(keys[i])} is not as in Redis: ${difference}`;
    }
    return undefined;
  }

  /**
   * Searches for an order of simultaneous requests that gives their replies and the keys' contents, and keeps its
   * effects. The difference has a line for each order.
   */
  async serialize(
    requests: readonly (readonly Result[])[],
    sentAtMs: number,
    keys: readonly string[],
    contents: readonly Content[],
  ): Promise<string | undefined> {
    const saved = keys.map(key => `saved:${key}`);
    const copy = (from: readonly string[], to: readonly string[]) =>
      this.#redis.pipeline([['DEL', ...to], ...from.map((key, i) => ['COPY', key, to[i]!])]);
    await copy(keys, saved);
    const differences: string[] = [];
    for (const order of permutationsOf([...requests.keys()])) {
      const results = order.flatMap(i => requests[i]!);
      const difference = (await this.replay(results, sentAtMs)) ?? (await this.compare(keys, contents));
      if (difference === undefined) return void (await this.#redis.must('DEL', ...saved));
      differences.push(`in the order ${order.join(' ')}, ${difference}`);
      await copy(saved, keys);
    }
    return differences.join('\n');
  }
}

function permutationsOf(items: readonly number[]): readonly (readonly number[])[] {
  if (items.length === 0) return [[]];
  return items.flatMap((item, i) => permutationsOf(items.toSpliced(i, 1)).map(rest => [item, ...rest]));
}
