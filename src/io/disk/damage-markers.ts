import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { exists, replaceDurably, syncDirectory } from './blocking-files.ts';

/** Descriptions of damage in a store: see `Disk.lost` and `Disk.torn`. */
export interface Findings {
  readonly lost: string | undefined;
  readonly torn: string | undefined;
}

/** Limit on the files named in one description. */
const MAX_NAMED = 3;

/**
 * Persists the damage found in a store's files until the node has handled it.
 *
 * Recovery and compaction destroy the evidence, and the node may crash before its reaction is durable. So findings are
 * written to files first, and are reported at each open until they are acknowledged. A damaged table may stay in use; an
 * acknowledged finding is not repeated.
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

  /** @param losses one description for each damaged file. */
  addLosses(losses: readonly string[]): void {
    const others = losses.length > MAX_NAMED ? [`and ${losses.length - MAX_NAMED} other tables are damaged`] : [];
    if (losses.length > 0) this.add({ lost: [...losses.slice(0, MAX_NAMED), ...others].join('; '), torn: undefined });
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

  #read(name: string): string | undefined {
    const path = this.#path(name);
    return exists(path) ? readFileSync(path, 'utf8') : undefined;
  }

  #write(name: string, text: string): void {
    replaceDurably(this.#path(name), text);
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}
