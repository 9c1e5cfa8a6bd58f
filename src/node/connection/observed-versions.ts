import type { Origin } from '../../commands/ports/subscriptions.ts';
import type { Database } from '../../engine/database.ts';
import { NO_CAUSES } from '../../engine-host/causes.ts';
import type { SessionState } from '../../engine-host/session-state.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import type { SessionTokens } from '../cluster/session-tokens.ts';

const UNKNOWN = 'ERR the session token is invalid or from another cluster';
const STALE_RING = 'STALE this node has not learned of the last ring change yet: try again, or ask another node';

/** The keyspaces that a connection can select. `get` and `tokens` return undefined until the cluster is known. */
export interface KeyspaceDirectory {
  /** The ring epoch that this node has adopted. */
  readonly epoch: number;
  readonly tokens: SessionTokens | undefined;
  /** The first database of the keyspace that has this one; undefined if there is none. */
  firstOf(db: number): number | undefined;
  get(db: number): Database | undefined;
}

/** The versions that a client session has observed in each database. A database's state is created on first use. */
export class ObservedVersions implements Origin {
  readonly lane: number;
  /** Counts the session's writes to databases with a state, and its tokens. Only these give a message new causes. */
  writes = 0;
  readonly #keyspaces: KeyspaceDirectory;
  /** By database number. */
  #states: (SessionState | undefined)[] = [];
  /** `writes` at the last message to each receiver. */
  #told: WeakMap<object, number> | undefined;

  constructor(keyspaces: KeyspaceDirectory, clientId = 0) {
    this.lane = clientId;
    this.#keyspaces = keyspaces;
  }

  of(database: Database): SessionState | undefined {
    const { db } = database.policy;
    this.#states[db] ??= database.commands === undefined ? database.newSessionState?.() : undefined;
    return this.#states[db];
  }

  clear(): void {
    this.#states = [];
  }

  causesFor(receiver: object): Buffer {
    this.#told ??= new WeakMap();
    if (this.#told.get(receiver) === this.writes) return NO_CAUSES;
    this.#told.set(receiver, this.writes);
    return Buffer.concat(this.#states.flatMap(state => state?.causesFor(receiver) ?? []));
  }

  /** Calls back once with a token for everything the session has observed; undefined before the bootstrap. */
  save(done: (token: string | undefined) => void): void {
    const { tokens } = this.#keyspaces;
    if (tokens === undefined) return done(undefined);
    const parts = new Map<number, Uint8Array>();
    let waitsFor = 1;
    const partDone = (): void => {
      waitsFor--;
      if (waitsFor === 0) done(tokens.encode({ epoch: this.#keyspaces.epoch, parts }));
    };
    this.#states.forEach((state, db) => {
      if (state === undefined) return;
      waitsFor++;
      state.save(part => {
        if (part !== undefined) parts.set(db, part);
        partDone();
      });
    });
    partDone();
  }

  /**
   * Merges another session's token. @returns an error for the client if that fails.
   *
   * A token omits versions that all owners of a key hold. A node with an older ring may wrongly consider itself an
   * owner, and would serve stale data.
   */
  restore(token: string): string | undefined {
    const decoded = this.#keyspaces.tokens?.decode(token);
    if (decoded === undefined) return UNKNOWN;
    if (decoded.epoch > this.#keyspaces.epoch) return STALE_RING;
    this.writes++;
    try {
      for (const [db, part] of decoded.parts) {
        const database = this.#keyspaces.get(db);
        if (database !== undefined) this.of(database)?.restore(part);
      }
    } catch (error) {
      if (error instanceof MalformedMessageError) return UNKNOWN;
      throw error;
    }
    return undefined;
  }
}
