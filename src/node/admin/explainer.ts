import type { ExplainWhat, ReplicaVersion } from '../../commands/server.ts';
import type { Database } from '../../keyspaces/engine.ts';
import { slotOf } from '../../lib/slots.ts';
import type { Peer } from '../../placement/peer.ts';
import { type PollPorts, Polls, withinReach } from '../../placement/polls.ts';
import type { NodeName } from '../../ports/outbox.ts';
import type { ExplainMessage } from './explain-messages.ts';

export interface ExplainerPorts extends PollPorts {
  /** How long to wait when no answer arrives. */
  readonly timeoutMs: number;
  readonly databases: ReadonlyMap<number, Database>;
  send(to: NodeName, message: ExplainMessage): boolean;
}

/** Asks every replica of a key for its version, for `COTERIE EXPLAIN`. Changes nothing. */
export class Explainer {
  readonly #ports: ExplainerPorts;
  readonly #polls: Polls<ReplicaVersion>;

  constructor(ports: ExplainerPorts) {
    this.#ports = ports;
    this.#polls = new Polls(ports);
  }

  explain(
    database: Database,
    key: Buffer,
    what: ExplainWhat,
    done: (versions: readonly ReplicaVersion[]) => void,
  ): void {
    const replicas = database.replicasOf(slotOf(key));
    const versions = new Map<Peer, ReplicaVersion>();
    for (const peer of replicas) if (peer.isSelf) versions.set(peer, database.versionHere(key, what));
    this.#polls.begin({
      ...withinReach(this.#ports.timeoutMs),
      members: replicas.filter(({ isSelf }) => !isSelf),
      ask: ({ name }, id) => this.#ports.send(name, { type: 'ask', id, db: database.policy.db, key, what }),
      take: (version, from) => versions.set(from, version),
      done: () => done(replicas.map(peer => versions.get(peer) ?? noAnswerOf(peer))),
    });
  }

  receive(from: Peer, message: ExplainMessage): void {
    if (message.type === 'answer') return this.#polls.answered(from, message.id, message.version);
    const version = this.#ports.databases.get(message.db)?.versionHere(message.key, message.what);
    if (version !== undefined) this.#ports.send(from.name, { type: 'answer', id: message.id, version });
  }

  tick(): void {
    this.#polls.tick();
  }
}

function noAnswerOf({ name }: Peer): ReplicaVersion {
  return { node: name, status: 'no answer', refilling: false };
}
