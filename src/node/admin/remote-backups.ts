import type { Peer } from '../../cluster/peers/peer.ts';
import { type PollPorts, Polls } from '../../cluster/peers/polls.ts';
import { NO_REMOTE_BACKUP } from '../../commands/coterie/backup.ts';
import type { BackupResult } from '../../lib/ports/disk.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import type { BackupMessage } from '../messages/backup-messages.ts';

export interface RemoteBackupsPorts extends PollPorts {
  /** Undefined if no member has this name. */
  peerOf(name: NodeName): Peer | undefined;
  /** Returns false if the message was certainly not sent. */
  send(to: NodeName, message: BackupMessage): boolean;
  backUp(name: string, done: (made: BackupResult) => void): void;
}

const RETRY_MS = 1_000;
/** A backup may take any time, but its node must report its status this often. */
const STATUS_TIMEOUT_MS = 30_000;
/** The limit on this node's requests in flight. */
const MAX_REQUESTS = 1_000;
/** The number of outcomes kept for retried requests. */
const MAX_OUTCOMES = 64;

/**
 * Backs up other members over the bus, for clients that cannot reach their client ports. A request is retried until its
 * outcome arrives, so a long backup survives a broken link.
 */
export class RemoteBackups {
  readonly #ports: RemoteBackupsPorts;
  readonly #polls: Polls<BackupResult | undefined>;
  /** Other members' requests, as `member/id`. A node runs one backup at a time and rejects others immediately. */
  readonly #running = new Set<string>();
  /** Oldest first. */
  readonly #outcomes = new Map<string, BackupResult>();

  constructor(ports: RemoteBackupsPorts) {
    this.#ports = ports;
    this.#polls = new Polls(ports);
  }

  /** See `Server.backupMember`. */
  request(node: NodeName, name: string, done: (made: BackupResult) => void): void {
    const peer = this.#ports.peerOf(node);
    if (peer === undefined) return done({ error: 'ERR no member of the cluster has this name' });
    if (peer.isSelf) return this.#ports.backUp(name, done);
    if (!peer.linked || !peer.alive) return done({ error: `${NO_REMOTE_BACKUP}: ${node} cannot be reached` });
    if (this.#polls.size >= MAX_REQUESTS) return done({ error: `UNAVAILABLE ${MAX_REQUESTS} backups are running` });
    let made: BackupResult | undefined;
    this.#polls.begin({
      members: [peer],
      timeoutMs: STATUS_TIMEOUT_MS,
      isTimeoutRenewed: true,
      resendMs: RETRY_MS,
      send: (_, id) => this.#ports.send(node, { type: 'request', id, name }),
      onResponse: outcome => {
        made = outcome;
      },
      isComplete: outcome => outcome !== undefined,
      done: failure => done(made ?? { error: `INDETERMINATE ${failure}: the backup may or may not exist` }),
    });
  }

  receive(from: Peer, message: BackupMessage): void {
    if (message.type === 'status') this.#polls.receive(from, message.id, message.outcome);
    else this.#serve(from, message.id, message.name);
  }

  tick(): void {
    this.#polls.tick();
  }

  #serve(from: Peer, id: number, name: string): void {
    const request = `${from.name}/${id}`;
    const report = (): void =>
      void this.#ports.send(from.name, { type: 'status', id, outcome: this.#outcomes.get(request) });
    if (this.#running.has(request) || this.#outcomes.has(request)) return report();
    this.#running.add(request);
    this.#ports.backUp(name, made => {
      this.#running.delete(request);
      if (this.#outcomes.size >= MAX_OUTCOMES) this.#outcomes.delete(this.#outcomes.keys().next().value!);
      this.#outcomes.set(request, made);
      report();
    });
  }
}
