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
const SEPARATOR = '; ';
/** The end of `SSTable.damage`, which 0.7.0 did not record. */
const FINGERPRINT = / \(checksum \w+\)$/;

/**
 * Persists the damage found in a store's files until the node has handled it.
 *
 * Recovery and compaction destroy the evidence, and the node may crash before its reaction is durable. So findings are
 * written to files first, and are reported at each open until they are acknowledged. A damaged table may stay in use; an
 * acknowledged finding is not repeated.
 *
 *     lost, torn    findings to report
 *     lost-seen     the acknowledged findings of `lost`
 *
 * Findings are compared as text, across versions: their wording is part of the format on disk.
 */
export class DamageMarkers {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Adds to the damage found earlier. @param losses one description for each damaged file. */
  addLosses(losses: readonly string[]): void {
    const seen = this.#list('lost-seen');
    this.addNewLosses(losses.filter(loss => !seen.includes(loss) && !seen.includes(loss.replace(FINGERPRINT, ''))));
  }

  /** For damage that leaves no trace, and so is new whenever it is found. */
  addNewLosses(losses: readonly string[]): void {
    if (losses.length > 0) this.#writeList('lost', [...this.#list('lost'), ...losses]);
  }

  add({ lost, torn }: Findings): void {
    this.addLosses(lost?.split(SEPARATOR) ?? []);
    if (torn !== undefined) this.#write('torn', torn);
  }

  /** The unacknowledged descriptions of `lost`. */
  get losses(): readonly string[] {
    return this.#list('lost');
  }

  get unacknowledged(): Findings {
    const { losses } = this;
    const others = losses.length > MAX_NAMED ? [`and ${losses.length - MAX_NAMED} other files are damaged`] : [];
    return { lost: [...losses.slice(0, MAX_NAMED), ...others].join(SEPARATOR) || undefined, torn: this.#read('torn') };
  }

  /** Call this once the node has persisted its reaction to these losses. More may have been recorded since. */
  acknowledge(losses: readonly string[]): void {
    if (losses.length > 0) {
      this.#writeList('lost-seen', [...this.#list('lost-seen'), ...losses]);
      const left = this.losses.filter(loss => !losses.includes(loss));
      if (left.length > 0) this.#writeList('lost', left);
      else rmSync(this.#path('lost'), { force: true });
    }
    rmSync(this.#path('torn'), { force: true });
    syncDirectory(this.#directory);
  }

  #list(name: string): readonly string[] {
    return this.#read(name)?.split(SEPARATOR) ?? [];
  }

  #writeList(name: string, findings: readonly string[]): void {
    this.#write(name, [...new Set(findings)].join(SEPARATOR));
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
