import type { ChannelSpace } from '../../protocol/redis/channel-space.ts';
import type { Users } from '../permissions/users.ts';
import type { ClusterViewPort } from './cluster.ts';
import type { Connection, TrackingOptions } from './connection.ts';
import type { Channels, SubscriptionKind } from './subscriptions.ts';

/** The limit on ids in a filter, so that each client can be compared with all of them. */
export const MAX_IDS = 100;

/** There are no clients of the types `master` and `replica`. */
export const CLIENT_TYPES = ['normal', 'master', 'replica', 'pubsub'] as const;

export type ClientType = (typeof CLIENT_TYPES)[number];

/** Selects the clients that match all given fields. */
export interface ClientFilter {
  /** At most `MAX_IDS`. */
  readonly ids?: readonly number[];
  readonly type?: ClientType;
  readonly address?: string;
  readonly localAddress?: string;
  /** The username. */
  readonly user?: string;
  /** The connection is at least this old. Redis calls it `MAXAGE`. */
  readonly minAgeSeconds?: number;
  /** Excludes this client. */
  readonly exceptId?: number;
}

/** A query that is sent to every node about its clients. Channel names are in latin1. */
export type ClientQuery =
  /** Returns the subscriber count of each channel, in order. */
  | { readonly about: 'subscribers'; readonly space: ChannelSpace; readonly channels: readonly string[] }
  /** Returns the matching channels, or the patterns, that have subscribers. */
  | { readonly about: 'names'; readonly kind: SubscriptionKind; readonly matching?: string | undefined }
  /** Returns the lines of `CLIENT LIST`. */
  | { readonly about: 'clients'; readonly filter: ClientFilter }
  /** Disconnects the matching clients, and returns their number. */
  | { readonly about: 'kill'; readonly filter: ClientFilter }
  /** Unblocks a client with a timeout or an error. Returns 1 if it was blocked, otherwise 0. */
  | { readonly about: 'unblock'; readonly id: number; readonly error?: string | undefined }
  /** Checks or writes the `aclfile`. Returns the result of `Users.useFile`. */
  | { readonly about: 'aclfile'; readonly action: 'check' | 'save' }
  /** Returns `ClientsPort.idleSeconds` of a key in latin1. */
  | { readonly about: 'idle'; readonly key: string }
  /** Caches a valid script for the keyspaces that are not strong. Without one, empties that cache. */
  | { readonly about: 'scripts'; readonly load?: Buffer | undefined }
  /** Flushes the node's changes to disk. Returns 1 once they are durable, otherwise 0. */
  | { readonly about: 'flush' };

/** One chunk of a response. Each query yields either counts or strings (client lines, channel names). */
export interface ClientQueryResponse {
  readonly counts: readonly number[];
  readonly texts: readonly string[];
}

/** Client-side caching (`CLIENT TRACKING`) on this node. */
export interface Tracking {
  /** `tracking-table-max-keys`. */
  maxKeys: number;
  /** Calls `done` once no later change can be missed, or with an error reply. */
  begin(connection: Connection, options: TrackingOptions, done: (error?: string) => void): void;
  end(connection: Connection): void;
  /** Whether a client with this id is connected to this node. */
  hasClient(id: number): boolean;
}

export interface Monitoring {
  /** Calls `done` once all reachable nodes stream their commands. The client receives them from then on. */
  begin(connection: Connection, done: () => void): void;
  end(connection: Connection): void;
}

/** Which client commands a pause blocks. */
export type PausedCommands = 'all' | 'writes';

/** Connections, their users and their subscriptions. */
export interface ClientsPort extends ClusterViewPort {
  readonly users: Users;
  readonly channels: Channels;
  readonly monitors: Monitoring;
  readonly tracking: Tracking;
  /** All open connections to this node. */
  connections(): Iterable<Connection>;
  /**
   * Queries every node about its clients. `take` receives the responses in chunks. `done` is called once, after all
   * responses or with an error reply. Nodes that time out are omitted.
   *
   * @param portOf confines the query to the clients of the same node and port as this connection.
   */
  queryAllNodes(
    query: ClientQuery,
    take: (answer: ClientQueryResponse) => void,
    done: (error?: string) => void,
    portOf?: Connection,
  ): void;
  /** At most the time since a client of this node used a key of this name. */
  idleSeconds(key: Buffer): number;
  /** Closes a connection without flushing its replies, and removes it from `connections` at once. */
  disconnect(connection: Connection): void;
  /** Pauses this node's clients for `forMs`, or until `resumeClients`. Then calls `done`. */
  pauseClients(commands: PausedCommands, forMs: number, done?: () => void): void;
  resumeClients(): void;
}
