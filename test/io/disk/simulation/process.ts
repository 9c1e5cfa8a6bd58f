import { setImmediate as nextIteration } from 'node:timers/promises';
import { randomBelow, randomChance, randomElement } from '../../../../src/lib/random.ts';
import type { SeededRandom } from '../../../../src/lib/seeded-random.ts';
import { type Directory, type File, systemError, type Volume } from './volume.ts';

/** Ends the test's wait for a process that has been killed. */
export class Killed extends Error {}

/** An event loop. */
export class Thread {
  readonly tasks: (() => void)[] = [];
  /** Its share of the CPU. */
  readonly speed: number;

  constructor(speed: number) {
    this.speed = speed;
  }
}

interface Timer {
  atMs: number;
  readonly everyMs: number | undefined;
  readonly thread: Thread;
  readonly run: () => void;
  unref(): Timer;
}

export type CallKind = 'read' | 'write' | 'sync' | 'create' | 'name';

/** A process in virtual time: its threads, which take turns at random, its timers and its descriptors. */
export class Process {
  readonly volume: Volume;
  readonly random: SeededRandom;
  readonly threads = new Set<Thread>();
  readonly main: Thread;
  readonly timers = new Set<Timer>();
  readonly descriptors = new Map<number, { readonly node: File | Directory; readonly path: string; at: number }>();
  maxDescriptors = Number.POSITIVE_INFINITY;
  /** Called before each system call. It may kill the process, or throw the call's error. */
  onCall: (kind: CallKind, path: string) => void = () => {};
  thread: Thread;
  nowMs = 0;
  isAlive = true;
  #mayPreempt = false;

  constructor(volume: Volume, random: SeededRandom) {
    this.volume = volume;
    this.random = random;
    this.main = this.thread = this.addThread();
  }

  addThread(): Thread {
    const thread = new Thread(randomElement(this.random, [1, 4, 16])!);
    this.threads.add(thread);
    return thread;
  }

  setTimer(run: () => void, ms: number, everyMs?: number): Timer {
    const timer: Timer = { atMs: this.nowMs + ms, everyMs, thread: this.thread, run, unref: () => timer };
    this.timers.add(timer);
    return timer;
  }

  /** Begins a system call, during which the main thread may run too. */
  call(kind: CallKind, path: string): void {
    if (this.#mayPreempt && this.main.tasks.length > 0 && randomChance(this.random, 0.05)) this.#runTask(this.main);
    if (this.isAlive) this.onCall(kind, path);
    if (!this.isAlive) throw new Killed();
  }

  /** @returns the lowest free descriptor, so that one used after its `close` hits another file. */
  open(path: string, find: () => File | Directory): number {
    if (this.descriptors.size >= this.maxDescriptors) throw systemError('EMFILE', 'too many open files');
    const node = find();
    let descriptor = 3;
    while (this.descriptors.has(descriptor)) descriptor++;
    this.descriptors.set(descriptor, { node, path, at: 0 });
    this.volume.retain(node, 1);
    return descriptor;
  }

  close(descriptor: number): void {
    if (!this.isAlive) return;
    const open = this.descriptors.get(descriptor);
    if (open === undefined) throw systemError('EBADF', 'close');
    this.volume.retain(open.node, -1);
    this.descriptors.delete(descriptor);
  }

  /** What is on the stack unwinds without any effect. */
  kill(): void {
    for (const descriptor of this.descriptors.keys()) this.close(descriptor);
    this.isAlive = false;
  }

  /** Runs until the condition holds. @returns false if it does not within this time. @throws Killed */
  async until(condition: () => boolean, ms: number): Promise<boolean> {
    const endMs = this.nowMs + ms;
    for (;;) {
      // Promises settle between two tasks, as if in the main thread.
      await nextIteration();
      if (!this.isAlive) throw new Killed();
      if (condition()) return true;
      if (this.nowMs >= endMs) return false;
      this.#step(endMs);
    }
  }

  #step(endMs: number): void {
    const ready = [...this.threads].filter(({ tasks }) => tasks.length > 0);
    let turn = randomBelow(
      this.random,
      ready.reduce((sum, { speed }) => sum + speed, 0),
    );
    for (const thread of ready) {
      turn -= thread.speed;
      if (turn >= 0) continue;
      this.#runTask(thread);
      break;
    }
    this.nowMs = ready.length > 0 ? this.nowMs + 1 : Math.min(endMs, ...this.timers.values().map(({ atMs }) => atMs));
    for (const timer of this.timers) {
      if (timer.atMs > this.nowMs) continue;
      timer.atMs = this.nowMs + (timer.everyMs ?? Number.POSITIVE_INFINITY);
      timer.thread.tasks.push(() => (timer.everyMs !== undefined || this.timers.delete(timer)) && timer.run());
    }
  }

  #runTask(thread: Thread): void {
    const interrupted = this.thread;
    this.thread = thread;
    this.#mayPreempt = thread !== this.main;
    try {
      thread.tasks.shift()!();
    } catch (error) {
      if (this.isAlive) throw error;
    } finally {
      this.thread = interrupted;
      this.#mayPreempt = false;
    }
  }
}
