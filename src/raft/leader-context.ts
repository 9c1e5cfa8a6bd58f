import type { MemberId } from './configuration.ts';
import type { Lease } from './lease.ts';
import type { Log } from './log.ts';
import type { MessageBody } from './messages.ts';
import type { OlderEntries } from './older-entries.ts';
import type { RaftLimits } from './options.ts';
import type { SnapshotReader } from './snapshot.ts';
import type { OutgoingSnapshot } from './snapshot-transfer.ts';

/** What the parts of a leader share. */
export interface LeaderContext {
  readonly id: MemberId;
  readonly term: number;
  readonly log: Log;
  readonly limits: RaftLimits;
  readonly snapshots: SnapshotReader;
  readonly older: OlderEntries | undefined;
  /**
   * This member's unfinished snapshot transfers, which outlive its term. If the receiver is needed for a majority, each
   * stall of its disk ends the term, and a transfer that started again would never finish.
   */
  readonly transfers: Map<MemberId, OutgoingSnapshot>;
  readonly lease: Lease | undefined;
  /** See `RaftPorts.complete`. */
  complete(data: Uint8Array): Uint8Array;
  send(to: MemberId, body: MessageBody): void;
}
