import { basename } from 'node:path';
import { randomBelow, randomChance, randomElement, randomLogUniform, shuffled } from '../../../../src/lib/random.ts';
import type { SeededRandom } from '../../../../src/lib/seeded-random.ts';
import type { Process } from './process.ts';
import type { Scenario } from './scenario.ts';
import { type File, systemError, type Volume } from './volume.ts';

export const STORE = '/data/store';

/** Nothing vouches for the markers of earlier damage. */
const DAMAGEABLE = /^\/data\/store\/(?:MANIFEST(?:\.copy|-0)?|CURRENT|WAL-END|wal-[\w-]+|\d+\.table)$/;

interface Victim {
  readonly bytes: Buffer;
  /** A random position. */
  readonly at: number;
  readonly older: Buffer;
  /** Another file of the same kind. */
  readonly other: Buffer;
}

/** What is left of a file. */
const DAMAGES: Readonly<Record<string, (victim: Victim) => Uint8Array | undefined>> = {
  emptied: () => Buffer.alloc(0),
  cut: ({ bytes, at }) => bytes.subarray(0, at),
  flipped: ({ bytes, at }) => bytes.map((byte, i) => (i === at ? byte ^ (1 << (at % 8)) : byte)),
  removed: () => undefined,
  'replaced by an older copy': ({ older }) => older,
  'replaced by another file': ({ bytes, other }) => other.subarray(0, bytes.length),
};

/** Any change, and the rare moments that random crashes would seldom hit. */
const TRIGGERS = [/^(?!read)/, /^create .*wal-/, /^name .*wal-/, /^sync .*wal-/, /^sync .*store$/, /^sync .*table$/];

/** The faults that strike at a system call, and the damage to files. It records what they may excuse. */
export class Faults {
  /** The files that have been damaged or unreadable, since the store was last known to be whole. */
  damaged: string[] = [];
  /** The errors that the current process has been given. */
  errors = 0;
  readonly #volume: Volume;
  readonly #random: SeededRandom;
  readonly #scenario: Scenario;
  readonly #log: (event: string) => void;
  readonly #olderCopies = new Map<string, Buffer>();
  /** It strikes `delay` calls after this many that match the trigger. */
  #crash: { calls: number; delay: number; readonly trigger: RegExp; readonly cutsPower: boolean } | undefined;
  #error: { calls: number; count: number; readonly trigger: RegExp; readonly code: string } | undefined;

  constructor(volume: Volume, random: SeededRandom, scenario: Scenario, log: (event: string) => void) {
    this.#volume = volume;
    this.#random = random;
    this.#scenario = scenario;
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
    const random = this.#random;
    const trigger = this.#scenario.calls ?? randomElement(random, TRIGGERS)!;
    const calls = randomLogUniform(random, trigger === TRIGGERS[0] ? 200 : 4);
    if (this.#scenario.isExact) this.#crash ??= { calls: 1, delay: 0, trigger, cutsPower };
    this.#crash ??= { calls, delay: randomChance(random, 0.4) ? 0 : randomLogUniform(random, 7), trigger, cutsPower };
  }

  /** A few calls of one kind in a row will fail. A quota or a thin volume may refuse any change. */
  scheduleError(): void {
    const kind = randomElement(this.#random, ['read', 'write', 'sync', 'create', 'name'] as const)!;
    const trigger = this.#scenario.calls ?? new RegExp(`^${kind} `);
    const calls = randomLogUniform(this.#random, kind === 'read' ? 500 : 50);
    const code = kind === 'read' ? 'EIO' : randomElement(this.#random, ['EIO', 'ENOSPC', 'EROFS'])!;
    this.#error ??= { calls, count: randomElement(this.#random, [1, 1, 1, 2, 5])!, trigger, code };
  }

  cancel(): void {
    this.#crash = this.#error = undefined;
  }

  attach(process: Process): void {
    this.errors = 0;
    process.onCall = (kind, path) => {
      const [crash, error] = [this.#crash, this.#error];
      // A trigger that never comes must not prevent all later crashes.
      if (crash !== undefined && kind !== 'read') crash.calls -= crash.trigger.test(`${kind} ${path}`) ? 1 : 1 / 500;
      if (crash !== undefined && crash.calls <= 0 && kind !== 'read' && crash.delay-- === 0) {
        this.#log(`${crash.cutsPower ? 'power cut' : 'kill'} before a ${kind} of ${path}`);
        this.#crash = undefined;
        process.kill();
        if (crash.cutsPower) this.#volume.cutPower();
      } else if (error?.trigger.test(`${kind} ${path}`) && --error.calls <= 0) {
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
    const random = this.#random;
    // There are many tables, and few of the others.
    const kind = this.#scenario.files ?? randomElement(random, ['.table', 'wal-', 'wal-', 'MANIFEST', ''])!;
    const files = shuffled(random, this.#damageable()).filter(([path]) => path.includes(kind));
    const damage = randomElement(random, Object.keys(DAMAGES))!;
    for (const [path, file] of files.slice(0, kind === 'MANIFEST' && randomChance(random, 0.5) ? 3 : 1)) {
      const { bytes } = file;
      const older = this.#olderCopies.get(path) ?? bytes;
      const other = path.endsWith('.table') ? files.at(-1)![1].bytes : older;
      const damaged = DAMAGES[damage]!({ bytes, at: randomBelow(random, bytes.length), older, other });
      this.#log(`${basename(path)} of ${bytes.length} bytes is ${damage}`);
      this.damaged.push(basename(path));
      // The first manifest of a store has no copy for a moment.
      if (this.#volume.find(`${STORE}/MANIFEST.copy`) === undefined) this.damaged.push('MANIFEST.copy');
      if (damaged === undefined) this.#volume.remove(path);
      else this.#volume.overwrite(file, damaged);
    }
  }

  #damageable(): (readonly [string, File])[] {
    return [...this.#volume.files(STORE)].filter(([path]) => DAMAGEABLE.test(path));
  }
}
