// @module-tag slow
// @module-tag heavy

import { describe, expect, it } from 'vitest';
import { NO_FAULTS } from '../../src/sim/index.ts';
import { DURABLE_STRONG_FAULTS, LOCAL_READS } from '../../src/sim/strong/simulate-strong.ts';
import { FeedStream } from '../../src/strong/machine/change-feeds/feed-stream.ts';
import { Inbox } from '../../src/strong/machine/change-feeds/inbox.ts';
import { type Delivery, Outbox } from '../../src/strong/machine/change-feeds/outbox.ts';
import { Dataset } from '../../src/types/dataset/dataset.ts';
import { expectSomeSeed } from '../support/catching.ts';
import { plant } from '../support/plant.ts';
import { simulateFeed } from './feed-workload.ts';

const CRASHES = { ...NO_FAULTS, crash: 15, 'torn-batch': 5, 'power-cut': 3, slow: 10, partition: 5 };
const RESHARDING = { shards: 3, faults: NO_FAULTS, durationMs: 3_000 };

it.each([
  ['all faults', { db: 9, faults: DURABLE_STRONG_FAULTS, flushes: true, ...LOCAL_READS }],
  ['reshardings and flushes', { ...RESHARDING, flushes: true }],
  ['reshardings and crashes', { db: 9, faults: CRASHES, shards: 4, nodes: 4 }],
] as const)('a consumer mirrors a keyspace from its feed, through %s', (_, options) => {
  const reports = [1, 2].map(seed => simulateFeed({ seed, durationMs: 10_000, ...options }));
  expect(reports.map(({ failure }) => failure)).toEqual([undefined, undefined]);
  expect(reports.some(({ events, moves }) => events > 100 && moves > 0 === 'shards' in options)).toBe(true);
});

describe('the consumer catches', () => {
  const expectCaught = (known: number, options: Parameters<typeof simulateFeed>[0]) =>
    expectSomeSeed(known, seed => simulateFeed({ seed, ...options }).failure !== undefined);

  it('a delivery that is appended twice', () => {
    plant(Inbox.prototype, 'accept', { value: (_: string, { chunks }: Delivery) => Buffer.concat(chunks) });
    expectCaught(1, RESHARDING);
  });

  it('slots that move ahead of their events', () => {
    const { get } = Object.getOwnPropertyDescriptor(Outbox.prototype, 'oldest')!;
    plant(Outbox.prototype, 'oldest', {
      get() {
        const oldest = get!.call(this);
        return oldest && { ...oldest, mapVersion: Number.POSITIVE_INFINITY };
      },
    });
    expectCaught(2, RESHARDING);
  });

  it('a key that expires between two shards, without an event', () => {
    plant(Dataset.prototype, 'putExpired', { value: () => {} });
    expectCaught(1, RESHARDING);
  });

  it('a flush that deletes the stream', () => {
    plant(FeedStream.prototype, 'preserve', { value: () => {} });
    expectCaught(1, { faults: NO_FAULTS, flushes: true, durationMs: 3_000 });
  });
});
