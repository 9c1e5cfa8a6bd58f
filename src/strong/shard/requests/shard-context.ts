import type { Peer } from '../../../cluster/peers/peer.ts';
import type { EngineHost, ScriptingHost } from '../../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../../engine-host/policy.ts';
import type { Group } from '../../member/group.ts';
import type { StrongMessage } from '../../member/messages.ts';
import type { Evictor } from '../evictor.ts';
import type { GroupView } from '../group-view.ts';
import type { Reads } from '../reads.ts';
import type { Voters } from '../voters.ts';
import type { DiskAdmission } from './disk-admission.ts';

/** What the parts of a `Shard` share. */
export interface ShardContext {
  readonly policy: KeyspacePolicy;
  readonly host: EngineHost & ScriptingHost;
  readonly group: Group;
  readonly reads: Reads;
  readonly voters: Voters;
  readonly view: GroupView;
  readonly eviction: Evictor;
  readonly disk: DiskAdmission;
  /** As in `StrongCommands`. */
  readonly keptBytes: number;
  /** The timeout of a request. */
  readonly timeoutMs: number;
  /** @returns false if the message was certainly not sent. */
  send(to: Peer, message: StrongMessage): boolean;
  /** Sends a message about blocked clients, kills or transfers. The receiver may be this node. */
  deliver(to: Peer, message: StrongMessage): void;
}
