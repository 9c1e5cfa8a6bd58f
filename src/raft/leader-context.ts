import type { MemberId } from './configuration.ts';
import type { Lease } from './lease.ts';
import type { Log } from './log.ts';
import type { MessageBody } from './messages.ts';
import type { RaftLimits } from './options.ts';
import type { SnapshotReader } from './snapshot.ts';

/** What the parts of a leader share. */
export interface LeaderContext {
  readonly id: MemberId;
  readonly term: number;
  readonly log: Log;
  readonly limits: RaftLimits;
  readonly snapshots: SnapshotReader;
  readonly lease: Lease | undefined;
  /** See `RaftPorts.complete`. */
  complete(data: Uint8Array): void;
  send(to: MemberId, body: MessageBody): void;
}
