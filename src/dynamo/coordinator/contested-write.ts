import type { WriteQuorum } from '../keyspace/write-quorum.ts';

/**
 * The coordinator's view of a write under one timestamp. Each field is a bit set, with bit i for the slot's writer i.
 */
export interface Contested {
  /** All writers, and this node. */
  readonly writers: number;
  readonly self: number;
  readonly acknowledged: number;
  /** Writers that hold a newer version, and have never held this one. */
  readonly behind: number;
  /** Writers that hold a newer version, and may have held this one before. */
  readonly overtaken: number;
  /** Writers that no message of this node can have reached. */
  readonly unreached: number;
  /** Whether this node has served a read of the slot since it timestamped the write. */
  readonly wasRead: boolean;
  /** Whether it went unanswered for so long that it was retransmitted. */
  readonly wasRetransmitted: boolean;
}

/**
 * Decides what to do with a write that has met newer versions. They may have been acknowledged before it began, in
 * which case it must be retried with a higher timestamp.
 *
 * But if a client has already read the write and then one of the newer versions, a new timestamp would resurrect it. A
 * read returns only what R replicas have held. So the write is retried if no quorum can have held it, or none without
 * this node and this node has served no read. Writers that this node cannot reach may have got it from any other holder.
 *
 * At a local level the other regions have read quorums of their own, and anti-entropy brings them unacknowledged writes
 * too. Nothing tells whether it has, so there a write is retried only before its first retransmission.
 *
 * Otherwise it waits for W acknowledgements, which prove that no newer version was acknowledged before it began. If no
 * writer is left to give them, the client is told that the write may or may not have been seen.
 */
export function decideContested(quorum: WriteQuorum, write: Contested): 'wait' | 'restamp' | 'fail' {
  const { writers, self, acknowledged, behind, overtaken, unreached, wasRead, wasRetransmitted } = write;
  const hasOtherHolders = (writers & ~(self | behind | unreached)) !== 0;
  const holders = hasOtherHolders ? writers & ~behind : self;
  const mayBeReadHere = quorum.wouldSuffice(wasRead ? holders : holders & ~self);
  const mayBeReadElsewhere = quorum.excluded !== 0 && wasRetransmitted;
  if (!mayBeReadHere && !mayBeReadElsewhere) return 'restamp';
  const silent = writers & ~(acknowledged | behind | overtaken | unreached);
  return silent === 0 ? 'fail' : 'wait';
}
