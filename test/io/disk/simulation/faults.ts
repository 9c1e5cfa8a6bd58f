import { basename } from 'node:path';
import { randomBelow, randomChance, randomElement, randomLogUniform } from '../../../../src/lib/random.ts';
import type { SeededRandom } from '../../../../src/lib/seeded-random.ts';
import type { CallKind, Process } from './process.ts';
import { type File, systemError, type Volume } from './volume.ts';

export const STORE = '/data/store';

/** Nothing vouches for the markers of earlier damage. */
const DAMAGEABLE = /^\/data\/store\/(?:MANIFEST(?:\.copy|-0)?|CURRENT|WAL-END|wal-[\w-]+|\d+\.table)$/;

/** The faults that strike at a system call, and the damage to files. It records what they may excuse. */
export class Faults {
  /** The files that have been damaged or unreadable, since the store was last known to be whole. */
  damaged: string[] = [];
  /** The errors that the current process has been given. */
  errors = 0;
  readonly #volume: Volume;
  readonly #random: SeededRandom;
  readonly #log: (event: string) => void;
  readonly #olderCopies = new Map<string, Buffer>();
  #crash: { calls: number; readonly cutsPower: boolean } | undefined;
  #error: { calls: number; count: number; readonly kind: CallKind; readonly code: string } | undefined;

  constructor(volume: Volume, random: SeededRandom, log: (event: string) => void) {
    this.#volume = volume;
    this.#random = random;
    this.#log = log;
  }

  /** The other files can be made again, and one manifest is enough. */
  get mayHaveLost(): boolean {
    const lacksManifest = this.damaged.includes('MANIFEST') && this.damaged.includes('MANIFEST.copy');
    return lacksManifest || this.hasDamaged('.table') || this.hasDamaged('wal-');
  }

  hasDamaged(partOfName: string): boolean {
    return this.damaged.some(name => name.includes(partOfName));
  }

  scheduleCrash(cutsPower: boolean): void {
    this.#crash ??= { calls: randomLogUniform(this.#random, 200), cutsPower };
  }

  /** A few calls of one kind in a row will fail. A quota or a thin volume may refuse any change. */
  scheduleError(): void {
    const kind = randomElement(this.#random, ['read', 'write', 'sync', 'name'] as const)!;
    const calls = randomLogUniform(this.#random, kind === 'read' ? 500 : 50);
    const code = kind === 'read' ? 'EIO' : randomElement(this.#random, ['EIO', 'ENOSPC', 'EROFS'])!;
    this.#error ??= { calls, count: randomElement(this.#random, [1, 1, 1, 2, 5])!, kind, code };
  }

  cancel(): void {
    this.#crash = this.#error = undefined;
  }

  attach(process: Process): void {
    this.errors = 0;
    process.onCall = (kind, path) => {
      const [crash, error] = [this.#crash, this.#error];
      if (crash !== undefined && kind !== 'read' && --crash.calls === 0) {
        this.#log(`${crash.cutsPower ? 'power cut' : 'kill'} before a ${kind} of ${path}`);
        this.#crash = undefined;
        process.kill();
        if (crash.cutsPower) this.#volume.cutPower();
      } else if (error?.kind === kind && --error.calls <= 0) {
        this.#log(`${error.code} at a ${kind} of ${path}`);
        if (--error.count === 0) this.#error = undefined;
        this.errors++;
        if (kind === 'read') this.damaged.push(basename(path));
        throw systemError(error.code, `${kind} ${path}`);
      }
    };
  }

  keepCopies(): void {
    for (const [path, file] of this.#damageable()) this.#olderCopies.set(path, Buffer.from(file.bytes));
  }

  /** Tables of the earlier store may still turn up, as those of a backup would. */
  beginNewStore(): void {
    this.damaged = [];
    for (const path of this.#olderCopies.keys()) if (!path.endsWith('.table')) this.#olderCopies.delete(path);
  }

  damageFile(): void {
    const [random, volume, files] = [this.#random, this.#volume, this.#damageable()];
    // There are many tables, and few of the others.
    const kind = randomElement(random, ['.table', '.table', 'wal-', 'wal-', 'MANIFEST', ''])!;
    const [path, file] =
      randomElement(
        random,
        files.filter(([path]) => path.includes(kind)),
      ) ?? [];
    if (path === undefined || file === undefined) return;
    const bytes = Buffer.from(file.bytes);
    const at = randomBelow(random, bytes.length);
    const older = this.#olderCopies.get(path) ?? bytes;
    const damages = {
      emptied: () => volume.overwrite(file, bytes.subarray(0, 0)),
      cut: () => volume.overwrite(file, bytes.subarray(0, at)),
      flipped: () =>
        volume.overwrite(
          file,
          bytes.fill(bytes[at]! ^ (1 << randomBelow(random, 8)), at, Math.min(at + 1, bytes.length)),
        ),
      removed: () => volume.remove(path),
      'replaced by an older copy': () =>
        volume.overwrite(
          file,
          path.endsWith('.table') && randomChance(random, 0.5)
            ? randomElement(random, files)![1].bytes.subarray(0, bytes.length)
            : older,
        ),
    };
    const [name, damage] = randomElement(random, Object.entries(damages))!;
    this.#log(`${basename(path)} of ${bytes.length} bytes is ${name} (${at})`);
    this.damaged.push(basename(path));
    // The first manifest of a store has no copy for a moment.
    if (volume.find(`${STORE}/MANIFEST.copy`) === undefined) this.damaged.push('MANIFEST.copy');
    damage();
  }

  #damageable(): (readonly [string, File])[] {
    return [...this.#volume.files(STORE)].filter(([path]) => DAMAGEABLE.test(path));
  }
}
