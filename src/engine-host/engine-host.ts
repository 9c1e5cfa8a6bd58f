import type { Actors } from '../cluster/clocks/actors.ts';
import type { ClockGuard } from '../cluster/clocks/clock-guard.ts';
import type { HybridClock } from '../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../cluster/peers/peer.ts';
import type { EpochMembers } from '../cluster/replica-placement/members.ts';
import type { ProcessFacts } from '../cluster/topology/group-members.ts';
import type { Topology } from '../cluster/topology/topology.ts';
import type { RegisteredCommand } from '../commands/core/registered-command.ts';
import type { CommandFailed } from '../commands/dispatch/command-failures.ts';
import type { AclLogEvent } from '../commands/permissions/users.ts';
import type { Census, CensusQuery } from '../commands/ports/census.ts';
import type { LongScripts } from '../commands/ports/keyspaces.ts';
import type { Origin } from '../commands/ports/subscriptions.ts';
import type { HashKey } from '../lib/half-sip-hash.ts';
import type { Log } from '../lib/ports/log.ts';
import type { NodeName } from '../lib/ports/outbox.ts';
import type { Random } from '../lib/ports/random.ts';
import type { WorkingMemory } from '../lib/working-memory.ts';
import type { ChannelSpace } from '../protocol/redis/channel-space.ts';
import type { LogVersion } from '../protocol/redis/log-version.ts';
import type { ScriptCache } from '../scripting/scripts/script-cache.ts';
import type { FastTier } from '../scripting/scripts/short-runs.ts';
import type { Stemmer } from '../search/text/stems.ts';
import type { GraphCache } from '../search/vector/graph-cache.ts';
import type { Durability } from './durability.ts';
import type { KeyspaceEvents, OriginOf } from './keyspace-events.ts';
import type { DurabilityMode } from './policy.ts';
import type { Encoded } from './wire/message-type.ts';

/** An engine's view of the cluster, and its way to send data messages. */
export interface ClusterHost {
  readonly self: Peer;
  /** The cluster-wide hash key, so that all replicas compute the same digests. */
  readonly hashKey: HashKey;
  /** The topology when the engine was created. */
  readonly topology: Topology;
  readonly members: EpochMembers;
  peerOf(name: NodeName): Peer | undefined;
  /**
   * What all members support, as committed with the ring's epoch. Send a new message or field only if
   * `clusterVersion() >= SINCE.name`. Accept it at any time: its sender may have adopted the epoch first.
   */
  clusterVersion(): LogVersion;
  /** Returns false if the message was certainly not sent. */
  send(to: Peer, message: Encoded): boolean;
  /** Like `send`, for responses. These also reach a member that has just left and is still waiting. */
  respond(to: Peer, message: Encoded): boolean;
  /** Like `send`, but the message arrives after all earlier ones to this peer. */
  sendOrdered(to: Peer, message: Encoded): boolean;
  /** As in `Outbox`. */
  backlogBytes(to: Peer): number;
}

/** What the node provides for its engines. */
export interface NodeHost {
  readonly clock: ClockGuard;
  readonly random: Random;
  /** Shared by all engines of the node, so that no two writes get the same timestamp (invariant 1). */
  readonly stamps: HybridClock;
  readonly actors: Actors;
  readonly processes: ProcessFacts;
  /** The actor of this process. */
  readonly actor: string;
  readonly log: Log;
  durabilityOf(mode: DurabilityMode): Durability;
  /** Calls back when all changes so far are durable; immediately if the node has no disk. */
  whenDurable(done: () => void): void;
  /** As in `NodeStorage`. */
  isSalvaged?(): boolean;
  /** As `InitialLoad`: whether a new cluster is still loading the files of Redis. */
  readonly initialLoad?: { readonly isPending: boolean; readonly allowsShards: boolean };
  readonly keyspaceEvents: KeyspaceEvents;
  readonly workingMemory: WorkingMemory;
  readonly commandFailed: CommandFailed;
  /** Overrides `ORDERED_FIELDS`. */
  readonly orderedFields?: number | undefined;
  /** Set if this node is no longer a member, and so serves no client. */
  unavailableReason(): string | undefined;
  /** Runs the action at the end of this event-loop iteration. */
  soon(action: () => void): void;
  /** Runs the action in a later event-loop iteration. */
  later(action: () => void): void;
  /** Reports a message with a different epoch, so that the node that lags fetches the newer one. */
  sawEpoch(from: Peer, epoch: number): void;
}

export interface EngineHost extends NodeHost, ClusterHost {}

/** What an engine needs in addition if it runs scripts and transactions. */
export interface ScriptingHost {
  /** The WebAssembly module in which scripts run. */
  readonly lua: Uint8Array;
  readonly stemmer: Stemmer;
  readonly graphs: GraphCache;
  /** Undefined if `compile-scripts` is off. */
  readonly scriptCompiler?: FastTier | undefined;
  /** The scripts of the keyspaces that are not strong. `SCRIPT LOAD` and `FLUSH` change those of all nodes. */
  readonly scripts: ScriptCache;
  /** For the messages of a script on a slot. */
  readonly originOf?: OriginOf;
  /** Publishes a message for a script, to the subscribers on all nodes. */
  publish(space: ChannelSpace, channel: Buffer, payload: Buffer, origin?: Origin): void;
  /**
   * Like `publish`. Calls `done` once, possibly synchronously, when the nodes that may have subscribers have the message.
   *
   * @returns the longest time that this can take, in ms.
   */
  publishAndConfirm(space: ChannelSpace, channel: Buffer, payload: Buffer, done: () => void, origin?: Origin): number;
  /** Counts the subscribers on all nodes. Calls `done` once, possibly synchronously. */
  takeCensus(query: CensusQuery, done: (census: Census) => void): void;
  /** For `MONITOR` and `OBJECT IDLETIME`: a script of one of this node's clients calls a command. */
  calledByScript(db: number, command: RegisteredCommand, args: readonly Buffer[]): void;
  longScripts(): Readonly<LongScripts>;
  /** For `INFO`: a command of one of this node's clients has looked up keys. */
  countReads(hits: number, misses: number): void;
  /** For `ACL LOG`: a command in a script or transaction was denied. */
  refused(refusal: AclLogEvent): void;
}

/** What the engines need that run transactions on CRDT records. */
export type TransactionHost = EngineHost & Omit<ScriptingHost, 'stemmer' | 'graphs' | 'longScripts' | 'takeCensus'>;
