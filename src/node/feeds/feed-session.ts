import type { ClientConnection } from '../sessions/client-connection.ts';
import type { SessionSubscriptions } from '../sessions/session-subscriptions.ts';

/** The part of a client's `Session` that `MONITOR` and client-side caching push messages to. */
export interface FeedSession {
  readonly connection: ClientConnection;
  readonly subscriptions: SessionSubscriptions;
  readonly isClosed: boolean;
  readonly unsentBytes: number;
  whenReplied(action: () => void): void;
}
