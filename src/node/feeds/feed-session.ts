import type { ClientConnection } from '../sessions/client-connection.ts';
import type { SessionSubscriptions } from '../sessions/session-subscriptions.ts';

/** The part of a client's `Session` that `MONITOR` and client-side caching push messages to. */
export interface FeedSession {
  readonly connection: ClientConnection;
  readonly context: { readonly subscriptions: SessionSubscriptions };
  readonly traffic: { readonly unsentBytes: number };
  whenReplied(action: () => void): void;
}
