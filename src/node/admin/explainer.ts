import type { Peer } from '../../cluster/peers/peer.ts';
import { type PollPorts, Polls } from '../../cluster/peers/polls.ts';
import type { ExplainSubject, ReplicaVersion } from '../../commands/ports/replication.ts';
import { type Database, keysOf } from '../../engine/database.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { ExplainMessage } from '../messages/explain-messages.ts';

export interface ExplainerPorts extends PollPorts {
  /** The timeout since the last response. */
  readonly timeoutMs: number;
  databaseOf(db: number): Database | undefined;
  send(to: NodeName, message: ExplainMessage): boolean;
}

/** Queries every replica of a key for its version, for `COTERIE EXPLAIN`. Read-only. */
export class Explainer {
  readonly #ports: ExplainerPorts;
  readonly #polls: Polls<ReplicaVersion>;

  constructor(ports: ExplainerPorts) {
    this.#ports = ports;
    this.#polls = new Polls(ports);
  }

  explain(db: number, key: Buffer, what: ExplainSubject, done: (versions: readonly ReplicaVersion[]) => void): void {
    const database = this.#ports.databaseOf(db)!;
    const replicas = database.replicasOf(slotOf(key));
    const fallbacks = database.fallbacksOf?.(slotOf(key)) ?? [];
    const versions = new Map<Peer, ReplicaVersion>();
    const { timeoutMs, send } = this.#ports;
    this.#polls.begin({
      timeoutMs,
      isTimeoutRenewed: true,
      isDone: awaited => !awaited.some(({ isSelf, linked, alive }) => isSelf || (linked && alive)),
      members: [...replicas, ...fallbacks],
      send: (peer, id) => {
        if (!peer.isSelf) return send(peer.name, { type: 'ask', id, db, key, what });
        readVersion(database, db, key, what, version => this.#polls.receive(peer, id, version));
        return true;
      },
      onResponse: (version, from) => versions.set(from, version),
      done: () =>
        done([
          ...replicas.map(peer => versions.get(peer) ?? noResponseFrom(peer)),
          ...fallbacks.flatMap(peer => asFallback(versions.get(peer))),
        ]),
    });
  }

  receive(from: Peer, message: ExplainMessage): void {
    if (message.type === 'answer') return this.#polls.receive(from, message.id, message.version);
    const { db, key, what, id } = message;
    const database = this.#ports.databaseOf(db);
    if (database === undefined) return;
    readVersion(database, db, key, what, version => this.#ports.send(from.name, { type: 'answer', id, version }));
  }

  tick(): void {
    this.#polls.tick();
  }
}

function readVersion(
  database: Database,
  db: number,
  key: Uint8Array,
  what: ExplainSubject,
  done: (version: ReplicaVersion) => void,
): void {
  const read = (): void => done(keysOf(database, db).versionHere(key, what));
  if (database.whenReadable === undefined) read();
  else database.whenReadable(slotOf(key), read);
}

/** A fallback replica is listed only while it holds the key. */
function asFallback(version: ReplicaVersion | undefined): readonly ReplicaVersion[] {
  return version === undefined || version.status === 'absent' ? [] : [{ ...version, isFallback: true }];
}

function noResponseFrom({ name }: Peer): ReplicaVersion {
  return { node: name, status: 'no answer', refilling: false };
}
