import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { Connection, TrackingOptions } from '../../commands/ports/connection.ts';
import type { WorkingMemory } from '../../lib/working-memory.ts';
import type { FeedSession } from './feed.ts';
import { invalidate, reportBrokenRedirect } from './invalidation.ts';
import { TrackedKeys } from './tracked-keys.ts';

/** The local clients that use client-side caching, and the keys and prefixes that each tracks. */
export class TrackingClients {
  readonly keys: TrackedKeys;
  readonly #sessions: ReadonlyMap<number, FeedSession>;
  readonly #clients = new Set<FeedSession>();
  /** `BCAST` clients, by prefix in latin1. */
  readonly #byPrefix = new Map<string, Set<FeedSession>>();

  constructor(sessions: ReadonlyMap<number, FeedSession>, memory: WorkingMemory) {
    this.keys = new TrackedKeys(memory);
    this.#sessions = sessions;
  }

  get size(): number {
    return this.#clients.size;
  }

  get prefixCount(): number {
    return this.#byPrefix.size;
  }

  /** A client that is already tracking keeps its keys and prefixes. */
  add(session: FeedSession, options: TrackingOptions): void {
    const prefixes = [...new Set([...(session.connection.tracking?.prefixes ?? []), ...options.prefixes])].sort();
    session.connection.tracking = { ...options, prefixes, isNextOverridden: false, isRedirectBroken: false };
    this.#clients.add(session);
    for (const prefix of prefixes) this.#byPrefix.getOrInsertComputed(prefix, () => new Set()).add(session);
  }

  remove(session: FeedSession): void {
    if (!this.#clients.delete(session)) return;
    for (const prefix of session.connection.tracking!.prefixes) {
      const sessions = this.#byPrefix.get(prefix)!;
      sessions.delete(session);
      if (sessions.size === 0) this.#byPrefix.delete(prefix);
    }
    session.connection.tracking = undefined;
    if (this.#clients.size === 0) this.keys.clear();
  }

  /** A connection has closed with unsent messages, which may be invalidations for the clients that redirect to it. */
  messagesLost(id: number): void {
    for (const session of this.#clients)
      if (session.connection.tracking!.redirect === id) reportBrokenRedirect(session);
  }

  /** Records the keys that a client is about to read, since a change may arrive before the reply. */
  willRun({ id, tracking }: Connection, command: RegisteredCommand, args: readonly Buffer[]): void {
    const { mode, isNextOverridden } = tracking!;
    const isCached = mode === 'optin' ? isNextOverridden : mode !== 'bcast' && !isNextOverridden;
    if (!isCached || !(command.has('readonly') || command.definition.scope === 'scripts')) return;
    for (const index of command.keyIndexes(args)) this.keys.add(args[index]!.toString('latin1'), id);
  }

  /** Evicts the oldest keys while the table is over its limit. Call this once the command's reply is queued. */
  trim(): void {
    for (let name = this.keys.surplus(); name !== undefined; name = this.keys.surplus())
      this.#invalidateReaders(name, 0);
  }

  /** @param writerId the client that changed the key; 0 if unknown. */
  changed(db: number, key: Buffer, writerId: number): void {
    const name = key.toString('latin1');
    this.#invalidateReaders(name, writerId);
    for (const [prefix, sessions] of this.#byPrefix) {
      if (!name.startsWith(prefix)) continue;
      for (const session of sessions)
        if (!isQuiet(session, writerId) && session.connection.user.rules.permissions.mayRead(db, key))
          invalidate(session, name, this.#sessions);
    }
  }

  #invalidateReaders(name: string, writerId: number): void {
    for (const id of this.keys.take(name)) {
      const session = this.#sessions.get(id);
      const mode = session?.connection.tracking?.mode;
      if (mode === undefined || mode === 'bcast') continue;
      // The writer may have cached what it has written.
      if (isQuiet(session!, writerId)) this.keys.add(name, id);
      else invalidate(session!, name, this.#sessions);
    }
  }

  changedAll(): void {
    this.keys.clear();
    for (const session of this.#clients) invalidate(session, undefined, this.#sessions);
  }
}

/** Whether the change is the client's own and the client has set `NOLOOP`. */
function isQuiet({ connection }: FeedSession, writerId: number): boolean {
  return connection.id === writerId && connection.tracking!.isNoLoop;
}
