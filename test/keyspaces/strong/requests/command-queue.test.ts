import { describe, expect, it } from 'vitest';
import { CommandQueue } from '../../../../src/keyspaces/strong/requests/command-queue.ts';
import { internalRequest } from '../../../../src/keyspaces/strong/requests/internal-request.ts';

const OK = Buffer.from('+OK\r\n');

/** A queue whose batch completions and event-loop iterations the test controls. */
class Driven {
  /** The number of requests in each batch that has begun. */
  readonly batches: number[] = [];
  /** @param ran how many of its requests have run; by default all. */
  endBatch: (ran?: number) => void = () => {};
  readonly #actions: (() => void)[] = [];
  readonly #queue = new CommandQueue(
    {
      write: (requests, done) => {
        this.batches.push(requests.length);
        this.endBatch = (ran = requests.length) =>
          done({ status: 'applied', replies: requests.map((_, i) => (i < ran ? OK : Buffer.alloc(0))) });
        return true;
      },
      read: () => false,
      localVoter: { canReadStale: false, readStale: () => false },
      withdraw: () => {},
      isBusy: false,
      isDown: false,
      unavailableReason: () => 'no leader',
    },
    { monotonicMs: () => 0, wallMs: () => 0 },
    1_000,
    action => void this.#actions.push(action),
  );

  /** Runs one event-loop iteration in which this many requests arrive. */
  turn(requests = 0): void {
    for (let i = 0; i < requests; i++) this.#queue.submit(internalRequest('write', 0, [Buffer.from('flushdb')]));
    for (const action of this.#actions.splice(0)) action();
  }
}

/** The first batch has finished in this iteration, and other requests arrived meanwhile. */
function afterFirstBatch(answered: number, waiting: number): Driven {
  const queue = new Driven();
  queue.turn(answered);
  queue.turn(waiting);
  queue.endBatch();
  queue.turn();
  return queue;
}

describe('The next batch of a strong keyspace', () => {
  it('waits for the clients that the last one replied to, and starts when all have sent again', () => {
    const queue = afterFirstBatch(20, 30);
    for (const requests of [0, 5, 0, 14]) queue.turn(requests);
    expect(queue.batches).toEqual([20]);
    queue.turn(1);
    expect(queue.batches).toEqual([20, 50]);
  });

  it('begins without them after two event-loop iterations without a request', () => {
    const queue = afterFirstBatch(20, 30);
    for (const requests of [5, 0, 0]) queue.turn(requests);
    expect(queue.batches).toEqual([20, 35]);
  });

  it('does not wait if it is large', () => {
    expect(afterFirstBatch(20, 128).batches).toEqual([20, 128]);
  });

  it('has the rest of an entry that used up its steps, and starts without waiting for a tick', () => {
    const queue = new Driven();
    queue.turn(30);
    queue.turn(5);
    queue.endBatch(10);
    expect(queue.batches).toEqual([30]);
    queue.turn();
    expect(queue.batches).toEqual([30, 20]);
  });

  it('does not delay the only client', () => {
    const queue = afterFirstBatch(1, 0);
    queue.turn(1);
    expect(queue.batches).toEqual([1, 1]);
  });
});
