import type { Peer } from '../../../cluster/peers/peer.ts';
import type { EngineHost } from '../../engine-host.ts';
import type { KeyspacePolicy } from '../../policy.ts';
import type { Evictor } from '../group/evictor.ts';
import type { Group } from '../group/group.ts';
import type { GroupView } from '../group/group-view.ts';
import type { StrongMessage } from '../messages.ts';
import type { DiskAdmission } from './disk-admission.ts';

/** What all steps on a request's way to its Raft group share. */
export interface ShardContext {
  readonly policy: KeyspacePolicy;
  readonly host: EngineHost;
  readonly group: Group;
  readonly view: GroupView;
  readonly eviction: Evictor;
  readonly disk: DiskAdmission;
  /** The timeout of a request. */
  readonly timeoutMs: number;
  /** @returns false if the message was certainly not sent. */
  send(to: Peer, message: StrongMessage): boolean;
}
