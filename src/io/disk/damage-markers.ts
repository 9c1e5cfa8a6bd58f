import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { syncDirectory } from './backup-files.ts';
import type { Findings } from './store-check.ts';

/**
 * Persists the damage found in a store's files until the node has handled it.
 *
 * Opening a store destroys the evidence: LevelDB turns its log into tables, and compaction rewrites tables. The node may
 * also crash before its reaction is durable. So findings are written to files before LevelDB opens the store, and are
 * reported at each open until they are acknowledged. A damaged table may stay in use; an acknowledged finding is not repeated.
 *
 *     lost, torn    findings to report
 *     lost-seen     the acknowledged finding of `lost`
 *
 * Findings are compared as text, across versions: their wording is part of the format on disk.
 */
export class DamageMarkers {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Whether this damage has not been acknowledged yet. */
  areNew({ lost, torn }: Findings): boolean {
    return (lost !== undefined && lost !== this.#read('lost-seen')) || torn !== undefined;
  }

  /** Adds new damage to that found at earlier opens. */
  add({ lost, torn }: Findings): void {
    if (lost !== undefined && lost !== this.#read('lost-seen')) this.#write('lost', lost);
    if (torn !== undefined) this.#write('torn', torn);
  }

  get unacknowledged(): Findings {
    return { lost: this.#read('lost'), torn: this.#read('torn') };
  }

  /** Call this once the node has persisted its reaction to this damage. More may have been recorded since. */
  acknowledge({ lost, torn }: Findings): void {
    if (lost !== undefined) {
      this.#write('lost-seen', lost);
      if (this.#read('lost') === lost) rmSync(this.#path('lost'));
    }
    if (torn !== undefined) rmSync(this.#path('torn'), { force: true });
    syncDirectory(this.#directory);
  }

  /** Reports acknowledged damage again at the next open, because LevelDB has failed on it. */
  reportAgain(): void {
    rmSync(this.#path('lost-seen'), { force: true });
  }

  #read(name: string): string | undefined {
    const path = this.#path(name);
    return existsSync(path) ? readFileSync(path, 'utf8') : undefined;
  }

  #write(name: string, text: string): void {
    const path = this.#path(name);
    const unfinished = `${path}.unfinished`;
    writeFileSync(unfinished, text, { flush: true });
    renameSync(unfinished, path);
    syncDirectory(this.#directory);
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}
