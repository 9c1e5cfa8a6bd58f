import { expect, it } from 'vitest';
import type { SnapshotMeta } from '../../src/raft/snapshot.ts';
import { IncomingSnapshot, MAX_CHUNKS_IN_FLIGHT, OutgoingSnapshot } from '../../src/raft/snapshot-transfer.ts';

const CHUNKS = 200;
const TIMEOUT_TICKS = 10;

/** Transfers a snapshot over a link that loses nothing. @param disturb runs before each acknowledgement arrives. */
function countDuplicates(disturb: (sender: OutgoingSnapshot, step: number) => void): number {
  const snapshot = { index: 9, term: 1 } as SnapshotMeta;
  const [sender, receiver] = [new OutgoingSnapshot(snapshot), new IncomingSnapshot()];
  const replies: (number | 'complete')[] = [];
  const send = (): void => {
    while (sender.isDue) {
      const chunk = { snapshot, offset: sender.offset, data: Buffer.of(0), isLast: sender.offset === CHUNKS - 1 };
      sender.sent(chunk);
      replies.push(receiver.take('leader', chunk));
    }
  };
  send();
  for (const [step, reply] of replies.entries()) {
    if (reply === 'complete') return replies.length - CHUNKS;
    disturb(sender, step);
    send();
    sender.wanted(reply);
    send();
  }
  throw new Error('the transfer has stalled');
}

it('A late acknowledgement repeats at most one window of a snapshot', () => {
  const duplicates = countDuplicates((sender, step) => {
    for (let i = 0; step === 20 && i < TIMEOUT_TICKS; i++) {
      sender.tick();
      sender.onHeartbeatReply(TIMEOUT_TICKS);
    }
  });
  expect(duplicates).toBeGreaterThan(0);
  expect(duplicates).toBeLessThanOrEqual(MAX_CHUNKS_IN_FLIGHT);
});

it('The heartbeats of many reads repeat no chunk of a snapshot', () => {
  const duplicates = countDuplicates(sender => {
    for (let i = 0; i < 100; i++) sender.onHeartbeatReply(TIMEOUT_TICKS);
  });
  expect(duplicates).toBe(0);
});
