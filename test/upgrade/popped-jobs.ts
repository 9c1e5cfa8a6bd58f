import type { Redis } from 'ioredis';
import { expect } from 'vitest';
import { until } from '../support/until.ts';

const KEY = 'popped';

/** A queue that workers empty with `BRPOP`, so that only the workers know which jobs were delivered. */
export class PoppedJobs {
  readonly #redelivers: boolean;
  readonly #accepted: string[] = [];
  readonly #delivered: string[] = [];
  /** Pops that ended without a reply, or with an error. */
  #interrupted = 0;

  /** @param redelivers whether the cluster promises at-least-once delivery, instead of at-most-once. */
  constructor(redelivers: boolean) {
    this.#redelivers = redelivers;
  }

  get summary(): string {
    return `of ${this.#accepted.length} popped jobs, ${this.#missing().length} were lost and ${this.#repeats()} repeated`;
  }

  async push(client: Redis, job: string): Promise<void> {
    await client.lpush(KEY, job);
    this.#accepted.push(job);
  }

  async pop(client: Redis): Promise<unknown> {
    try {
      const reply = await client.brpop(KEY, 2);
      if (reply !== null) this.#delivered.push(reply[1]);
      return reply;
    } catch (error) {
      this.#interrupted++;
      throw error;
    }
  }

  /** Takes the remaining jobs, including those that are yet to be put back. Call it after the workers have stopped. */
  async expectDeliveries(client: Redis): Promise<void> {
    const mayBeLost = this.#redelivers ? 0 : this.#interrupted;
    await until('the accepted jobs are delivered', async () => {
      this.#delivered.push(...((await client.rpop(KEY, 1_000_000)) ?? []));
      expect(this.#missing().slice(mayBeLost)).toEqual([]);
      return true;
    });
    if (!this.#redelivers) expect(this.#repeats(), 'repeated jobs').toBe(0);
  }

  #missing(): readonly string[] {
    const delivered = new Set(this.#delivered);
    return this.#accepted.filter(job => !delivered.has(job));
  }

  #repeats(): number {
    return this.#delivered.length - new Set(this.#delivered).size;
  }
}
