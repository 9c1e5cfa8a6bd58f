import type { BackupResult, Backups, KeyRange } from '../../lib/ports/disk.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { NodeDisk } from './node-disk.ts';

/** Each attempt may fill the disk again, so they are rare. */
const RETRY_MS = 30_000;

/** With the node's identity, the copy is a backup that `coterie restore` can read. */
const NODE_TABLE: KeyRange = [Uint8Array.of(DiskTable.node), Uint8Array.of(DiskTable.node + 1)];

interface Request {
  readonly ranges: readonly KeyRange[];
  readonly done: () => void;
}

/** Copies replicas out of the store before they are deleted. Those that wait at the same time share one copy. */
export class SetAsideReplicas {
  readonly #disk: NodeDisk;
  readonly #backups: Backups | undefined;
  readonly #log: Log;
  #waiting: Request[] = [];
  #isCopying = false;
  #hasFailed = false;
  #retryMs = 0;

  /** @param backups undefined where a node has no files, as in the simulator. */
  constructor(disk: NodeDisk, backups: Backups | undefined, log: Log) {
    this.#disk = disk;
    this.#backups = backups;
    this.#log = log;
  }

  /** As `StoragePorts.setAside`. */
  add(ranges: readonly KeyRange[], done: () => void): void {
    this.#waiting.push({ ranges, done });
  }

  tick(nowMs: number): void {
    if (this.#hasFailed) this.#retryMs = nowMs + RETRY_MS;
    this.#hasFailed = false;
    if (this.#waiting.length === 0 || this.#isCopying || nowMs < this.#retryMs) return;
    const requests = this.#waiting.splice(0);
    const backups = this.#backups;
    if (backups === undefined) return finish(requests);
    this.#isCopying = true;
    this.#disk.save(error => {
      if (error !== undefined) return this.#ended(requests, { error });
      backups.setAside([NODE_TABLE, ...requests.flatMap(({ ranges }) => ranges)], made => this.#ended(requests, made));
    });
  }

  /** Call this before the disk is closed. The next process finds the replicas, and copies them. */
  abandon(): void {
    this.#waiting = [];
    this.#isCopying = false;
  }

  #ended(requests: readonly Request[], made: BackupResult): void {
    if (!this.#isCopying) return;
    this.#isCopying = false;
    if ('path' in made) {
      this.#log.warn('set a discarded replica aside: coterie restore --partial reads it', { path: made.path });
      return finish(requests);
    }
    this.#log.error('cannot set a discarded replica aside, and takes no new one until it can: free some disk space', {
      reason: made.error,
    });
    this.#hasFailed = true;
    this.#waiting.push(...requests);
  }
}

function finish(requests: readonly Request[]): void {
  for (const { done } of requests) done();
}
