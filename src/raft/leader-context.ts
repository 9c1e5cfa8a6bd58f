import type { MemberId } from './configuration.ts';
import type { Lease } from './lease.ts';
import type { Log } from './log.ts';
import type { MessageBody } from './messages.ts';
import type { OlderEntries } from './older-entries.ts';
import type { RaftLimits } from './options.ts';
import type { SnapshotSender } from './snapshot-sender.ts';

/** What the parts of a leader share. */
export interface LeaderContext {
  readonly id: MemberId;
  readonly term: number;
  readonly log: Log;
  readonly limits: RaftLimits;
  readonly snapshots: SnapshotSender;
  readonly older: OlderEntries | undefined;
  /** The last leader that this member knew before its election. */
  readonly predecessor: MemberId | undefined;
  readonly lease: Lease | undefined;
  /** See `RaftPorts.complete`. */
  complete(data: Uint8Array): Uint8Array;
  /** See `RaftPorts.mayAppend`. */
  mayAppend(bytes: number, uncommittedBytes: number): boolean;
  send(to: MemberId, body: MessageBody): void;
}
