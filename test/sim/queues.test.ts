import { describe, expect, it } from 'vitest';
import { Executor } from '../../src/commands/execution/executor.ts';
import {
  DEFAULT_STRONG_FAULTS,
  DURABLE_STRONG_FAULTS,
  NO_FAULTS,
  type QueueSimulationOptions,
  simulateQueues,
  type ViolationKind,
} from '../../src/sim/index.ts';
import { type BlobRef, Blobs } from '../../src/storage/allocator/blobs.ts';
import { LogClock } from '../../src/strong/member/log-clock.ts';
import { WaitQueue } from '../../src/strong/shard/blocked-clients/wait-queue.ts';
import type { LogTime } from '../../src/types/dataset/execution-context.ts';
import { expectSomeSeed } from '../support/catching.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';

const CRASHES = { ...NO_FAULTS, crash: 20 };

describe('blocked clients, bulk data and expiry times in a strong keyspace', () => {
  function expectCorrect(options: Partial<QueueSimulationOptions>): void {
    const { violation, counts } = simulateQueues({ durationMs: 45_000, ...options });
    expect(violation).toBeUndefined();
    expect(Math.min(...Object.values(counts))).toBeGreaterThan(0);
  }

  it('are correct while leaders crash', () => expectCorrect({ seed: 2, db: 9, faults: CRASHES }));

  it.each<[string, Partial<QueueSimulationOptions>]>([
    ['without faults', { seed: 1, faults: NO_FAULTS }],
    ['while disks fill up', { seed: 1, db: 9, faults: { ...NO_FAULTS, 'full-disk': 10 } }],
    ['in memory, with all faults', { seed: 3, faults: DEFAULT_STRONG_FAULTS }],
    ['on five nodes with disks and all faults', { seed: 8, nodes: 5, db: 9, faults: DURABLE_STRONG_FAULTS }],
  ])('are correct %s', SLOW, (_, options) => expectCorrect(options));
});

describe('the simulator catches', () => {
  function expectCaught(kind: ViolationKind, known: number, options: Partial<QueueSimulationOptions> = {}): void {
    expectSomeSeed(known, seed => simulateQueues({ seed, faults: NO_FAULTS, ...options }).violation?.kind === kind);
  }

  it('a leader that serves only the first key of a blocked client', SLOW, () => {
    const { wait } = WaitQueue.prototype;
    const forgetful: typeof wait = function (this: WaitQueue, node, actor, clients, areAll) {
      const cut = clients.map(client => ({ ...client, args: [...client.args.slice(0, 2), client.args.at(-1)!] }));
      wait.call(this, node, actor, cut, areAll);
    };
    plant(WaitQueue.prototype, 'wait', { value: forgetful });
    expectCaught('starved', 1);
  });

  it("a follower's clock that goes back to the time of the last write", SLOW, () => {
    const { observe: heard } = LogClock.prototype;
    const lastWrite = new WeakMap<LogClock, LogTime>();
    function remember(this: LogClock, time: LogTime): void {
      lastWrite.set(this, time);
      heard.call(this, time);
    }
    function goBack(this: LogClock, now: LogTime): void {
      const time = lastWrite.get(this) ?? now;
      this.restore(time);
      heard.call(this, time);
    }
    plant(LogClock.prototype, 'observe', { value: remember });
    plant(LogClock.prototype, 'synchronize', { value: goBack });
    expectCaught('moved-expiry', 3, { db: 9, faults: CRASHES });
  });

  it('a command on many keys that runs in one event-loop iteration', SLOW, () => {
    const atOnce: Executor['inSlices'] = (count, piece, done) => {
      piece(0, count);
      done?.();
    };
    plant(Executor.prototype, 'inSlices', { value: atOnce });
    expectCaught('long-turn', 17);
  });

  it('a page that keeps a view of a reused buffer', SLOW, () => {
    const { copy, view } = Blobs.prototype;
    const views = new WeakMap<Blobs, Map<BlobRef, Buffer>>();
    function keepView(this: Blobs, bytes: Uint8Array): BlobRef {
      const ref = copy.call(this, bytes);
      views.set(this, (views.get(this) ?? new Map()).set(ref, bytes as Buffer));
      return ref;
    }
    function keptView(this: Blobs, ref: BlobRef): Buffer {
      return views.get(this)?.get(ref) ?? view.call(this, ref);
    }
    plant(Blobs.prototype, 'copy', { value: keepView });
    plant(Blobs.prototype, 'view', { value: keptView });
    expectCaught('invented-value', 1);
  });
});
