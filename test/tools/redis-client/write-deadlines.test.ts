import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { sum, totalLength } from '../../../src/lib/sum.ts';
import { PAST_DEADLINE } from '../../../src/storage/operations/outcome.ts';
import type { Connection } from '../../../src/tools/redis-client/resp-client.ts';
import { WriteDeadlines } from '../../../src/tools/redis-client/write-deadlines.ts';

const TIMEOUT_MS = 60_000;
const MAX_TRIES = 8;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A node behind a link that carries one batch at a time. */
class Link {
  bytesPerMs: number;
  /** How far the clock that judges deadlines is ahead. */
  skewMs = 0;
  lateBatches = 0;
  lastAllowanceMs = 0;
  readonly #deadlines = new WriteDeadlines();
  #freeMs = 0;

  constructor(bytesPerMs: number) {
    this.bytesPerMs = bytesPerMs;
  }

  readonly #send: Connection['send'] = async ([deadline, ...requests]) => {
    const [sentMs, dueMs] = [performance.now(), Number(deadline![2])];
    this.lastAllowanceMs = dueMs - sentMs;
    this.#freeMs = Math.max(this.#freeMs, sentMs) + sum(requests.map(totalLength)) / this.bytesPerMs;
    await new Promise(resolve => setTimeout(resolve, this.#freeMs - sentMs));
    const isLate = requests[0]![0] === 'SET' && performance.now() + this.skewMs > dueMs;
    if (isLate) this.lateBatches++;
    return [sentMs, isLate ? new Error(PAST_DEADLINE.error) : 'OK'];
  };

  /** Writes a value on each connection, as a fenced writer does. */
  async write(bytes: number, connections = 1): Promise<void> {
    const value = new Uint8Array(bytes);
    const writes = Array.from({ length: connections }, async () => {
      const { send } = this.#deadlines.guard({ send: this.#send, close: () => {} }, performance.now());
      for (let tries = 0; tries < MAX_TRIES; tries++) {
        for (let i = 0; i < 10; i++) await send([['WATCH', 'k']], TIMEOUT_MS);
        if ((await send([['SET', 'k', value]], TIMEOUT_MS))[0] === 'OK') return;
      }
      throw new Error('the write is always late');
    });
    await Promise.all([...writes, vi.runAllTimersAsync()]);
  }
}

it.each([
  { bytesPerMs: 100, bytes: 5e6, connections: 1 },
  { bytesPerMs: 1_000, bytes: 250_000, connections: 64 },
])('No batch is sent twice over a steady link: %j', async ({ bytesPerMs, bytes, connections }) => {
  const link = new Link(bytesPerMs);
  for (let i = 0; i < 4; i++) await link.write(bytes, connections);
  expect(link.lateBatches).toBe(0);
});

it('A fast link has short deadlines, and one late batch when it becomes slow', async () => {
  const link = new Link(100_000);
  for (let i = 0; i < 20; i++) await link.write(5e6);
  expect(link.lastAllowanceMs).toBeLessThan(4_000);
  link.bytesPerMs = 100;
  for (let i = 0; i < 4; i++) await link.write(5e6);
  expect(link.lateBatches).toBe(1);
});

it('A late batch gets more time, however quick the replies are', async () => {
  const link = new Link(100_000);
  link.skewMs = 10_000;
  await link.write(10);
  expect(link.lateBatches).toBe(2);
});
