import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { StrongRequest } from '../../../src/engine-host/strong-request.ts';
import type { BatchDone } from '../../../src/strong/machine/requests/batch.ts';
import { internalRequest } from '../../../src/strong/machine/requests/internal-request.ts';
import { Batcher } from '../../../src/strong/shard/requests/batcher.ts';
import { Channel, Queued } from '../../../src/strong/shard/requests/channel.ts';
import type { VoterRouter } from '../../../src/strong/shard/requests/voter-router.ts';

const OK = Buffer.from('+OK\r\n');

/** A queue whose batch completions and event-loop iterations the test controls. */
class Driven {
  /** The number of requests in each batch that has begun. */
  readonly batches: number[] = [];
  /** The commands of the last batch, and those that have a reply. */
  names = '';
  readonly replied: string[] = [];
  readonly congested = new Set<string>();
  readonly #channels = new Map<string, Channel>();
  /** @param ran how many of its requests have run; by default all. */
  endBatch: (ran?: number) => void = () => {};
  readonly #actions: (() => void)[] = [];
  readonly queue = new Batcher(
    {
      write: (requests: readonly StrongRequest[], done: BatchDone) => {
        this.batches.push(requests.length);
        this.names = requests.map(({ commands }) => commands.join('+')).join(' ');
        this.endBatch = (ran = requests.length) =>
          done({ status: 'applied', replies: requests.map((_, i) => (i < ran ? OK : Buffer.alloc(0))) });
      },
      withdraw: () => {},
      unavailableReason: () => 'no leader',
      disk: {
        room: { bytes: Number.POSITIVE_INFINITY },
        rewrittenBy: () => 0,
        explain: (_: unknown, reply: Buffer) => reply,
      },
    } as unknown as VoterRouter,
    { monotonicMs: () => 0, wallMs: () => 0 },
    1_000,
    action => void this.#actions.push(action),
  );

  /** Submits requests such as `a1`, or runs such as `a2+a3`. The letter is the connection. */
  submit(names: string): this {
    for (const name of names.split(' ')) {
      const channel = this.#channels.getOrInsertComputed(name[0]!, () => this.#channelOf(name[0]!));
      this.queue.add(new Queued(this.#requestOf(name.split('+'))), channel);
    }
    return this;
  }

  #channelOf(connection: string): Channel {
    return new Channel({
      isCongested: () => this.congested.has(connection),
      ended: ({ request }) => this.replied.push(...request.commands.map(String)),
    });
  }

  #requestOf(names: readonly string[]): StrongRequest {
    return {
      ...internalRequest('write', 0, []),
      commands: names.map(name => [Buffer.from(name)]),
      split: () => names.map(name => this.#requestOf([name])),
    };
  }

  /** Ends the batch in flight, if there is one. @returns the commands of the next. */
  next(ran?: number): string {
    this.endBatch(ran);
    this.turn();
    this.queue.tick();
    return this.names;
  }

  /** Runs one event-loop iteration in which this many requests arrive. */
  turn(requests = 0): void {
    for (let i = 0; i < requests; i++) this.queue.submit(internalRequest('write', 0, [Buffer.from('flushdb')]));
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

describe('Connections', () => {
  it('take turns, a request or a run each', () => {
    expect(new Driven().submit('a1+a2 a3 a4 b1 b2 c1').next()).toBe('a1+a2 b1 c1 a3 b2 a4');
  });

  it('get a command each after a batch was cut short, and first those that had none', () => {
    const queue = new Driven().submit('a1 a2+a3 b1+b2');
    expect([queue.next(), queue.next(1)]).toEqual(['a1 b1+b2 a2+a3', 'b1 a2 b2 a3']);
  });

  it('keep their requests while they are congested', () => {
    const queue = new Driven().submit('a1 a2 b1');
    queue.congested.add('a');
    expect(queue.next()).toBe('b1');
    queue.congested.clear();
    expect(queue.next()).toBe('a1 a2');
  });

  it('share no batch with a request of more than a megabyte', () => {
    const queue = new Driven().submit(`a1 b${'1'.repeat(1 << 20)} c1`);
    expect([queue.next(), queue.next(), queue.next()].map(({ length }) => length)).toEqual([2, 1 + (1 << 20), 2]);
  });

  it('get one reply to each command, in order', async () => {
    const step = fc.oneof(fc.constantFrom('a', 'aaa', 'b', 'bb', 'c', 'abort'), fc.nat(6));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60, size: 'max' }), steps => {
        const driven = new Driven();
        const sent: string[] = [];
        for (const each of steps) {
          if (typeof each === 'number') driven.next(each);
          else if (each === 'abort') driven.queue.abort();
          else driven.submit([...each].map(letter => sent[sent.push(letter + sent.length) - 1]).join('+'));
        }
        for (let i = 0; i < 10; i++) driven.next();
        const byConnection = (a: string, b: string): number => a.charCodeAt(0) - b.charCodeAt(0);
        expect([driven.queue.isEmpty, driven.replied.sort(byConnection)]).toEqual([true, sent.sort(byConnection)]);
      }),
    );
  });
});
