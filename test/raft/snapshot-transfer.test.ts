import { expect, it } from 'vitest';
import type { SnapshotMeta } from '../../src/raft/snapshot.ts';
import { IncomingSnapshot, MAX_CHUNKS_IN_FLIGHT, OutgoingSnapshot } from '../../src/raft/snapshot-transfer.ts';

const CHUNKS = 200;
const TIMEOUT_TICKS = 10;

type Reply = number | 'complete';

class Transfer {
  readonly sender = new OutgoingSnapshot({ index: 9, term: 1 } as SnapshotMeta);
  readonly #receiver = new IncomingSnapshot();

  /** Sends the chunks that are due, and yields the follower's replies. */
  *send(): Generator<Reply> {
    while (this.sender.isDue) {
      const { snapshot, offset } = this.sender;
      const chunk = { snapshot, offset, data: Buffer.of(0), isLast: offset === CHUNKS - 1 };
      this.sender.sent(chunk);
      yield this.#receiver.take('leader', 1, chunk);
    }
  }
}

/** Transfers a snapshot over a link that loses nothing. @param disturb runs before each acknowledgement arrives. */
function countDuplicates(disturb: (sender: OutgoingSnapshot, step: number) => void): number {
  const transfer = new Transfer();
  const { sender } = transfer;
  const replies = [...transfer.send()];
  for (const [step, reply] of replies.entries()) {
    if (reply === 'complete') return replies.length - CHUNKS;
    disturb(sender, step);
    replies.push(...transfer.send());
    sender.wanted(reply);
    replies.push(...transfer.send());
  }
  throw new Error('the transfer has stalled');
}

it('A late acknowledgement repeats at most one window of a snapshot', () => {
  const duplicates = countDuplicates((sender, step) => {
    for (let i = 0; step === 20 && i < TIMEOUT_TICKS; i++) {
      sender.tick();
      sender.retry(TIMEOUT_TICKS);
    }
  });
  expect(duplicates).toBeGreaterThan(0);
  expect(duplicates).toBeLessThanOrEqual(MAX_CHUNKS_IN_FLIGHT);
});

it('The heartbeats of many reads repeat no chunk of a snapshot', () => {
  const duplicates = countDuplicates(sender => {
    for (let i = 0; i < 100; i++) sender.retry(TIMEOUT_TICKS);
  });
  expect(duplicates).toBe(0);
});

it.each([
  [1, 30],
  [12, 3],
])('%i snapshots on a link that needs %i ticks for a chunk repeat few chunks', (count, ticksPerChunk) => {
  const transfers = new Set(Array.from({ length: count }, () => new Transfer()));
  const link: (readonly [Transfer, Reply])[] = [];
  for (let tick = 1; transfers.size > 0 && tick < 1.1 * count * CHUNKS * ticksPerChunk; tick++) {
    for (const transfer of transfers) {
      // Heartbeats overtake the chunks.
      transfer.sender.tick();
      transfer.sender.retry(TIMEOUT_TICKS);
      for (const reply of transfer.send()) link.push([transfer, reply]);
    }
    if (tick % ticksPerChunk !== 0) continue;
    const [transfer, reply] = link.shift()!;
    if (reply === 'complete') transfers.delete(transfer);
    else transfer.sender.wanted(reply);
  }
  expect(transfers.size).toBe(0);
});
