/**
 * One seeded life of a store: a node's writes, scans, repairs and restarts under faults. Then the faults end, and the
 * store must be whole, be emptied, and give its space back.
 */
import { dirname } from 'node:path';
import type { FileDisk } from '../../../../src/io/disk/file-disk.ts';
import type { DiskDone, DiskFailure, KeyRange } from '../../../../src/lib/ports/disk.ts';
import { randomBelow, randomChance, randomElement, randomLogUniform } from '../../../../src/lib/random.ts';
import { SeededRandom } from '../../../../src/lib/seeded-random.ts';
import { bytes, type Change, type Contents, contentsOf, Model } from '../stores.ts';
import { type Engine, SCALE } from './engine.ts';
import { Faults, STORE } from './faults.ts';
import { differenceOf, History } from './history.ts';
import { enter } from './node-modules.ts';
import { Killed, Process } from './process.ts';
import { type Action, type Fault, type Scenario, weightedActions } from './scenario.ts';
import { type File, Volume } from './volume.ts';

/** A broken promise. */
export class Violation extends Error {
  readonly kind: 'wrong data' | 'false alarm' | 'failure' | 'stuck' | 'leak';

  constructor(kind: Violation['kind'], message: string) {
    super(`${kind}: ${message}`);
    this.kind = kind;
  }
}

const MIB = (1 << 20) / SCALE;
const BACKUP = '/backups/one';
/** A segment, and the garbage that is not worth a merge. */
const MAX_EMPTY_BYTES = 9 * MIB;
const STEPS = 250;
/** Virtual time. What takes longer is stuck. */
const TIMEOUT_MS = 60_000;
const ALL_KEYS = ['\x01', '\xff'] as const;
const ALL_RANGES: readonly KeyRange[] = [[bytes(ALL_KEYS[0]), bytes(ALL_KEYS[1])]];

export class Simulation {
  /** What has happened, for the report of a violation. */
  readonly events: string[] = [];
  readonly #engine: Engine;
  readonly #enabled: readonly Fault[];
  readonly #random: SeededRandom;
  readonly #volume: Volume;
  readonly #faults: Faults;
  readonly #history = new History();
  readonly #keyCount: number;
  readonly #maxValueBytes: number;
  /** Each as often as its weight. */
  readonly #actions: readonly Action[];
  #process!: Process;
  #disk!: FileDisk;
  #versions = 0;
  /** Whether another program has taken space that the store was counting on. */
  #isRobbed = false;
  #hasLackedDescriptors = false;
  /** Whether the store has been found damaged, and kept in use. */
  #isSalvaged = false;
  /** Whether the WAL has been damaged while `WAL-END` was not current: the limit that decision 0061 states. */
  #isUnproven = false;
  #repair: { readonly damage: string; readonly keys: string[]; readonly damagedFiles: number } | undefined;
  #backup: { readonly expected: Model; isMade: boolean } | undefined;
  /** `WAL-END` as it was at the last acknowledgement. */
  #walEnd: string | undefined;
  /** Thrown by a callback, where the engine might catch it. */
  #violation: unknown;

  constructor(engine: Engine, seed: number, scenario: Scenario) {
    const { faults: enabled } = scenario;
    const random = new SeededRandom(seed);
    this.#engine = engine;
    this.#enabled = enabled;
    this.#random = random;
    this.#volume = new Volume(MIB * (enabled.includes('full') ? 32 + randomBelow(random, 64) : 4096), random.fork());
    this.#faults = new Faults(this.#volume, random.fork(), scenario, event => this.#log(event));
    this.#actions = weightedActions(scenario, random);
    this.#keyCount = randomElement(random, enabled.includes('full') ? [300, 3000] : [30, 300, 1000])!;
    this.#maxValueBytes = randomElement(random, [MIB / 8, MIB / 2, 6 * MIB])!;
  }

  /** @throws Violation */
  async run(): Promise<void> {
    for (let step = 0; step < STEPS; step++) {
      try {
        await (this.#process?.isAlive ? this.#step() : this.#start());
      } catch (error) {
        if (!(error instanceof Killed)) throw error;
      }
    }
    await this.#finish();
  }

  async #step(): Promise<void> {
    const [random, faults] = [this.#random, this.#faults];
    if (this.#disk.failure !== undefined) return this.#recover(this.#disk.failure);
    if (this.#disk.damage !== undefined && randomChance(random, 0.5)) return this.#repairSome();
    const actions: Record<Action, () => unknown> = {
      write: () => this.#write(),
      scan: () => this.#scan(),
      backUp: () => this.#backUp(),
      wait: () => this.#wait(randomLogUniform(random, 20_000)),
      restart: () => this.#stop(),
      cutPower: () => faults.scheduleCrash(true),
      kill: () => faults.scheduleCrash(false),
      fill: () => this.#fill(),
      takeSpace: () => this.#takeSpace(),
      drainSpace: () => this.#drainSpace(),
      giveSpace: () => this.#giveSpace(),
      failCall: () => faults.scheduleError(),
      limitDescriptors: () => this.#limitDescriptors(),
      keepCopies: () => faults.keepCopies(),
      damageFile: () => faults.damageFile(),
    };
    await actions[randomElement(random, this.#actions)!]();
  }

  // Processes

  /** Starts a process, and checks what it finds. It may exit again, if a fault excuses that. */
  async #start(hasFaults = true): Promise<void> {
    const [random, faults] = [this.#random, this.#faults];
    const strikes = (fault: Fault): boolean => hasFaults && this.#enabled.includes(fault) && randomChance(random, 0.25);
    if (strikes('damage') || strikes('damage')) faults.damageFile();
    if (strikes('crashes')) faults.scheduleCrash(randomChance(random, 0.5));
    if (strikes('errors')) faults.scheduleError();
    if (this.#readWalEnd() !== this.#walEnd && faults.hasDamaged('wal-')) this.#isUnproven = true;

    this.#process = new Process(this.#volume, random.fork());
    this.#hasLackedDescriptors = false;
    this.#repair = undefined;
    enter(this.#process, this.#engine.workers);
    this.#checkBackup();
    faults.attach(this.#process);
    if (strikes('descriptors')) this.#limitDescriptors();
    const disk = await this.#call<FileDisk | DiskFailure>('open', done => this.#engine.open(STORE).then(done));
    if ('kind' in disk) {
      this.#expectExcuse(disk);
      this.#expectNoDescriptors();
      this.#giveSpace();
      return this.#process.kill();
    }
    this.#disk = disk;
    this.#walEnd = this.#readWalEnd();
    this.#log(`opened; lost: ${disk.lost}; torn: ${disk.torn}`);
    if (disk.lost !== undefined) this.#expectDamage(disk.lost);
    const contents = await this.#call<Contents | undefined>('a scan', done => this.#read(ALL_KEYS, done));
    if (contents === undefined) return this.#process.kill();
    const difference = this.#history.differenceAfterCrash(contents);
    if (disk.lost !== undefined || (difference !== undefined && this.#isUnproven)) return this.#handleLoss(contents);
    if (difference !== undefined) throw new Violation('wrong data', `after a restart, ${difference}`);
    this.#history.restart(contents);
    this.#isUnproven = false;
    if (!this.#isSalvaged && faults.errors === 0) faults.damaged = [];
  }

  /** A member of a cluster begins a new store. With `salvage`, a node uses what is readable. */
  async #handleLoss(contents: Contents): Promise<void> {
    for (const [key, value] of contents)
      if (value?.startsWith(`${key}=`) === false) throw new Violation('wrong data', `${key} was never given its value`);
    this.#isSalvaged = randomChance(this.#random, 0.3);
    this.#log(this.#isSalvaged ? 'salvage' : 'a new store');
    if (this.#isSalvaged) {
      this.#history.restart(contents);
      this.#submit([['salvaged', 'salvaged='], ...contents.filter(([, value]) => value === undefined)]);
      return;
    }
    this.#process.kill();
    this.#volume.remove(STORE);
    this.#volume.get('/data').sync();
    this.#giveSpace();
    this.#history.restart([]);
    this.#faults.beginNewStore();
    this.#isUnproven = false;
  }

  async #stop(): Promise<void> {
    this.#log('close');
    await this.#call('close', done => this.#disk.close(this.#acknowledging(done)));
    this.#expectNoDescriptors();
    this.#process.kill();
  }

  async #recover(failure: DiskFailure): Promise<void> {
    this.#expectExcuse(failure);
    if (failure.kind === 'io') return randomChance(this.#random, 0.5) ? this.#stop() : this.#process.kill();
    if (randomChance(this.#random, 0.5)) this.#liftLimits();
    this.#log('retry');
    await this.#call('a retry', done => this.#disk.retry(this.#acknowledging(done)));
  }

  // Writes and reads

  async #write(): Promise<void> {
    const random = this.#random;
    const changes = Array.from({ length: randomLogUniform(random, 30) }, () => this.#randomChange());
    const { space } = this.#disk;
    const group =
      sizeOf(changes) <= space.roomBytes ? changes : changes.filter(([, value]) => typeof value !== 'string');
    if (group.length > 0 && space.fits(sizeOf(group))) this.#submit(group);
    await (randomChance(random, 0.5) ? this.#settle() : this.#wait(randomBelow(random, 6)));
  }

  #randomChange(): Change {
    const random = this.#random;
    const index = randomBelow(random, this.#keyCount);
    const key = keyOf(index);
    if (randomChance(random, 0.01)) return [key, { to: keyOf(index + randomLogUniform(random, this.#keyCount / 4)) }];
    if (randomChance(random, 0.25)) return [key, undefined];
    return this.#putOf(key, randomLogUniform(random, randomChance(random, 0.05) ? this.#maxValueBytes : MIB / 8));
  }

  #putOf(key: string, length: number): Change {
    const version = `${key}=${++this.#versions};`;
    return [key, version.padEnd(length, version)];
  }

  /** Writes until there is no room. */
  async #fill(): Promise<void> {
    this.#log('fill');
    for (let i = 0; i < 100 && this.#disk.failure === undefined; i++) {
      const key = (): string => keyOf(randomBelow(this.#random, this.#keyCount));
      const group = Array.from({ length: 4 }, () => this.#putOf(key(), randomBelow(this.#random, MIB / 2)));
      if (sizeOf(group) > this.#disk.space.roomBytes || !this.#disk.space.fits(sizeOf(group))) return;
      this.#submit(group);
      await this.#settle();
    }
  }

  #submit(group: readonly Change[]): void {
    const disk = this.#disk;
    for (const [key, value] of group)
      if (value === undefined) disk.delete(bytes(key));
      else if (typeof value === 'object') disk.deleteRange(bytes(key), bytes(value.to));
      else if (value.length < MIB) disk.put(bytes(key), bytes(value));
      else disk.put(bytes(key), bytes(value.slice(0, 10)), bytes(value.slice(10)));
    this.#history.add(group);
    disk.flush(this.#acknowledging(), randomChance(this.#random, 0.5));
  }

  /** The callback of a flush of all changes so far. */
  #acknowledging(done?: DiskDone): DiskDone {
    const { last } = this.#history;
    return this.#checked(failure => {
      if (failure !== undefined) this.#expectExcuse(failure);
      else this.#history.acknowledge(last);
      this.#walEnd = this.#faults.errors === 0 && !this.#faults.hasDamaged('WAL-END') ? this.#readWalEnd() : 'unknown';
      done?.(failure);
    });
  }

  async #settle(): Promise<boolean> {
    await this.#until('a flush', () => this.#history.isSettled || this.#disk.failure !== undefined);
    return this.#history.isSettled;
  }

  /** Writes go on meanwhile. */
  async #scan(): Promise<void> {
    if (!(await this.#settle())) return;
    const first = randomBelow(this.#random, this.#keyCount);
    const [from, to] = randomChance(this.#random, 0.5) ? ALL_KEYS : [keyOf(first), keyOf(first + 20)];
    const expected = new Model(this.#history.acknowledged.entries().filter(([key]) => key >= from && key < to));
    this.#read([from, to], contents => {
      const difference = contents && differenceOf(contents, expected);
      if (difference !== undefined) throw new Violation('wrong data', `in a scan, ${difference}`);
    });
  }

  /** One for each process. The next one checks it. */
  async #backUp(): Promise<void> {
    if (this.#isSalvaged || this.#backup !== undefined || !(await this.#settle())) return;
    const backup = { expected: new Model(this.#history.acknowledged), isMade: false };
    const wasDamaged = this.#faults.mayHaveLost;
    this.#backup = backup;
    this.#disk.backup(
      BACKUP,
      this.#checked(failure => {
        backup.isMade = failure === undefined;
        if (failure !== undefined && !/aborted|is reserved|is closed/.test(failure.message))
          this.#expectExcuse(failure, wasDamaged);
      }),
    );
  }

  #checkBackup(): void {
    const { isMade, expected } = this.#backup ?? {};
    this.#backup = undefined;
    if (isMade && this.#volume.find(BACKUP) === undefined) throw new Violation('wrong data', 'a backup is gone');
    const difference = isMade ? differenceOf(contentsOf(this.#engine.openTree(BACKUP)), expected!) : undefined;
    if (difference !== undefined) throw new Violation('wrong data', `in a backup, ${difference}`);
    if (this.#volume.find(dirname(BACKUP)) === undefined) return;
    this.#volume.remove(dirname(BACKUP));
    this.#volume.get('/').sync();
  }

  /** @param done gets nothing after a failure that a fault excuses. */
  #read([from, to]: readonly [string, string], done: (contents: Contents | undefined) => void): void {
    const contents: Contents = [];
    // A repair may end before the scan does.
    const wasDamaged = this.#faults.mayHaveLost;
    this.#disk.scan(bytes(from), bytes(to), {
      entry: ({ key, value }) => void contents.push([key.toString('latin1'), value.toString('latin1')]),
      damaged: key => void contents.push([Buffer.from(key).toString('latin1'), undefined]),
      end: this.#checked(failure => {
        if (failure?.message.endsWith('it is closed')) return;
        if (failure !== undefined) this.#expectExcuse(failure, wasDamaged);
        done(failure === undefined ? contents : undefined);
      }),
    });
  }

  /** As `StoreRepair` does. */
  async #repairSome(): Promise<void> {
    const [disk, { latest }] = [this.#disk, this.#history];
    const damage = disk.damage!;
    if (this.#repair?.damage !== damage) {
      this.#log(`repair: ${damage}`);
      this.#expectDamage(damage);
      this.#repair = { damage, keys: [...latest.keys()], damagedFiles: this.#faults.damaged.length };
    }
    const { keys, damagedFiles } = this.#repair;
    for (let i = 0; i < 10 && keys.length > 0; i++) {
      const group: Change[] = [];
      let count = 0;
      for (const key of keys) {
        const changes: Change[] = latest.has(key) ? [[key, latest.get(key)]] : [];
        // As in `StoreRepair`, only a single value needs more space than this at once.
        if (group.length > 0 && sizeOf([...group, ...changes]) > MIB / 4) break;
        count++;
        group.push(...changes);
      }
      if (!disk.space.fits(sizeOf(group))) return this.#wait(1_000);
      keys.splice(0, count);
      this.#submit(group);
      await this.#wait(3);
    }
    if (keys.length > 0 || !(await this.#settle()) || disk.damage !== damage) return;
    const failure = await this.#call<DiskFailure | undefined>('a repair', done => disk.endRewrite(ALL_RANGES, done));
    this.#log(`the rewrite has ended: ${failure?.message}`);
    this.#repair = undefined;
    if (failure === undefined) this.#faults.damaged.splice(0, damagedFiles);
  }

  // Limits

  /** Another program fills the volume. The store has promised nothing if it had no time to notice, or no reserve. */
  async #takeSpace(): Promise<void> {
    const isSudden = randomChance(this.#random, 0.2);
    if (!isSudden) {
      await this.#wait(20_000);
      if (this.#disk.space.roomBytes === 0) return;
      if (this.#disk.failure === undefined) this.#isRobbed = false;
    }
    this.#isRobbed ||= isSudden || this.#hasLackedDescriptors || this.#faults.errors > 0;
    this.#volume.foreignBytes += Math.max(0, this.#volume.freeBytes - randomLogUniform(this.#random, 8 * MIB) + 8);
    this.#log(`another program leaves ${this.#volume.freeBytes} bytes${isSudden ? ', suddenly' : ''}`);
    if (!isSudden) await this.#wait(1_100);
  }

  /** Another program keeps filling the volume. Deletions must go on, also after a restart. */
  async #drainSpace(): Promise<void> {
    await this.#wait(20_000);
    const isPromised =
      this.#enabled.every(fault => fault === 'full') && !this.#isRobbed && this.#disk.space.spareBytes > 2 * MIB;
    this.#log('another program takes whatever is free');
    this.#volume.isDrained = this.#isRobbed = true;
    if (!isPromised) return;
    for (const restarts of [false, true]) {
      if (restarts) await this.#stop().then(() => this.#start());
      if (!this.#process.isAlive) throw new Violation('failure', 'it does not start on a drained volume');
      for (const key of [...this.#history.latest.keys()].slice(0, 20)) {
        await this.#until('space for a deletion', () => this.#disk.space.fits(sizeOf([[key, undefined]])));
        this.#submit([[key, undefined]]);
        if (!(await this.#settle())) throw new Violation('failure', 'a deletion fails on a drained volume');
        await this.#wait(randomLogUniform(this.#random, 2_000));
      }
    }
  }

  #giveSpace(): void {
    this.#volume.isDrained = false;
    if (this.#volume.foreignBytes > 0) this.#log('the other program frees its space');
    this.#volume.foreignBytes = 0;
  }

  #limitDescriptors(): void {
    const process = this.#process;
    if (Number.isFinite(process.maxDescriptors)) process.maxDescriptors = Number.POSITIVE_INFINITY;
    else process.maxDescriptors = 1 + randomBelow(this.#random, 5);
    this.#hasLackedDescriptors = true;
    this.#log(`at most ${process.maxDescriptors} descriptors`);
  }

  #liftLimits(): void {
    this.#process.maxDescriptors = Number.POSITIVE_INFINITY;
    if (this.#isRobbed) this.#giveSpace();
  }

  // The end

  async #finish(): Promise<void> {
    this.#log('the faults end');
    this.#faults.cancel();
    this.#liftLimits();
    await this.#becomeWhole();
    await this.#stop();
    await this.#becomeWhole();

    this.#log('delete all');
    const keys = [...this.#history.latest.keys()];
    const groups: Change[][] = randomChance(this.#random, 0.5) ? [] : [[[ALL_KEYS[0], { to: ALL_KEYS[1] }]]];
    if (groups.length === 0) while (keys.length > 0) groups.push(keys.splice(0, 20).map(key => [key, undefined]));
    for (const group of groups) {
      await this.#until('space for a deletion', () => this.#disk.space.fits(sizeOf(group)));
      this.#submit(group);
      await this.#settle();
    }
    await this.#becomeWhole();
    if (this.#volume.foreignBytes === 0) await this.#until('room', () => this.#disk.space.roomBytes > MIB);
    await this.#wait(20_000);
    await this.#stop();
    this.#expectNoFiles();
  }

  /** Without further faults, each kind of recovery must end. */
  async #becomeWhole(): Promise<void> {
    for (let attempts = 0; attempts < 200; attempts++) {
      if (!this.#process.isAlive) await this.#start(false);
      else if (this.#disk.failure !== undefined) await this.#recover(this.#disk.failure);
      else if (this.#disk.damage !== undefined) await this.#repairSome();
      else if (await this.#settle()) {
        await this.#call('a scan', done => this.#read(ALL_KEYS, done));
        if (this.#disk.damage === undefined && this.#disk.failure === undefined) return;
      }
      if (attempts >= 100 && this.#process.isAlive && this.#disk.damage !== undefined) this.#helpRepair();
    }
    throw new Violation('stuck', `it does not recover from ${this.#disk.failure?.message ?? this.#disk.damage}`);
  }

  /** A repair waits for the space that another program has taken, and for three times its largest value. */
  #helpRepair(): void {
    this.#giveSpace();
    const large = [...this.#history.latest].filter(([, value]) => value.length > MIB / 2);
    const group = large.map(([key]): Change => [key, undefined]);
    if (group.length > 0 && this.#disk.space.fits(sizeOf(group))) this.#submit(group);
  }

  // Checks

  #expectExcuse({ kind, message }: DiskFailure, wasDamaged = false): void {
    this.#log(`failure (${kind}): ${message}`);
    const excuses: Partial<Record<DiskFailure['kind'], boolean>> = {
      io: this.#faults.errors > 0,
      'read-only': this.#faults.errors > 0,
      corrupt: wasDamaged || this.#faults.mayHaveLost,
      // The next write to a segment that has been cut fills the gap.
      full: this.#faults.errors > 0 || this.#hasLackedDescriptors || this.#isRobbed || this.#faults.hasDamaged('wal-'),
    };
    if (!excuses[kind]) throw new Violation('failure', message);
  }

  #expectDamage(report: string): void {
    if (!this.#faults.mayHaveLost) throw new Violation('false alarm', report);
  }

  #expectNoDescriptors(): void {
    for (const { path } of this.#process.descriptors.values()) throw new Violation('leak', `${path} is still open`);
  }

  /** An empty store has little more than its reserve, and what it keeps for inspection. */
  #expectNoFiles(): void {
    const files = new Map(
      this.#volume.files(STORE).filter(([path]) => !/\/reserve\/|\/preallocated-|\.damaged$/.test(path)),
    );
    const { checksums } = JSON.parse(files.get(`${STORE}/MANIFEST`)!.bytes.toString().replace(/^\d+ /, ''));
    const count = (part: string): number => [...files.keys()].filter(path => path.includes(part)).length;
    const size = files.values().reduce((sum, { bytes }) => sum + bytes.length, 0);
    if (count('/wal-') > 1 || count('.table') > Object.keys(checksums).length || size > MAX_EMPTY_BYTES)
      throw new Violation('leak', `${size} bytes in ${[...files.keys()]}`);
  }

  #readWalEnd(): string | undefined {
    return (this.#volume.find(`${STORE}/WAL-END`) as File | undefined)?.bytes.toString('hex');
  }

  /** A callback that a dead process cannot call, and whose error the engine cannot catch. */
  #checked(done: DiskDone): DiskDone {
    const process = this.#process;
    return failure => {
      try {
        if (process.isAlive) done(failure);
      } catch (error) {
        this.#violation ??= error;
      }
    };
  }

  async #call<Result = unknown>(what: string, begin: (done: (result: Result) => void) => void): Promise<Result> {
    const results: Result[] = [];
    begin(result => results.push(result));
    await this.#until(what, () => results.length > 0);
    return results[0]!;
  }

  async #until(what: string, condition: () => boolean): Promise<void> {
    if (!(await this.#runUntil(condition, TIMEOUT_MS))) throw new Violation('stuck', `it waits for ${what}`);
  }

  async #wait(ms: number): Promise<void> {
    await this.#runUntil(() => false, ms);
  }

  async #runUntil(condition: () => boolean, ms: number): Promise<boolean> {
    try {
      return await this.#process.until(() => this.#violation !== undefined || condition(), ms);
    } finally {
      // biome-ignore lint/correctness/noUnsafeFinally: a violation outranks a later kill.
      if (this.#violation !== undefined) throw this.#violation;
    }
  }

  #log(event: string): void {
    this.events.push(`${this.#process?.nowMs ?? 0} ms, ${this.#volume.freeBytes} free: ${event}`);
  }
}

function keyOf(index: number): string {
  return `k${String(index).padStart(4, '0')}`;
}

function sizeOf(changes: readonly Change[]): number {
  return changes.reduce(
    (sum, [key, value]) => sum + 16 + key.length + (typeof value === 'string' ? value.length : 0),
    0,
  );
}
