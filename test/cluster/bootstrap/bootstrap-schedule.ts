import type { BootstrapMessage } from '../../../src/cluster/bootstrap/bootstrap-messages.ts';
import { randomBelow, randomChance, randomElement } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { BootstrapProcess, type Sent } from './bootstrap-process.ts';

export interface ScheduleOptions {
  readonly size: number;
  readonly expectNodes: number;
  readonly seed: number;
  readonly steps: number;
  /** Whether this process may be restarted now. */
  mayRestart(process: BootstrapProcess): boolean;
}

export interface Outcome {
  readonly processes: readonly BootstrapProcess[];
  /** The events, one line for each step, for the report of a failure. */
  readonly trace: readonly string[];
  readonly bootstraps: number;
  readonly restarts: number;
}

/** The limit on messages in flight; beyond it one of them is lost. */
const MAX_IN_FLIGHT = 40;

/**
 * Plays random events instead of a network, in any order and at any speed. Each step delivers one message, or repeats
 * it, or loses it; or advances one process's clock; or makes or breaks a link; or kills and restarts a process.
 *
 * @throws if two clusters exist at the same time.
 */
export function runSchedule(options: ScheduleOptions): Outcome {
  const random = new SeededRandom(options.seed);
  const names = Array.from({ length: options.size }, (_, i) => 'abcdefgh'[i]!);
  const inFlight: Sent[] = [];
  const trace: string[] = [];
  let bootstraps = 0;
  let restarts = 0;
  const restartChance = randomElement(random, [0, 0.01, 0.03])!;
  const dyingChance = randomElement(random, [0, 0.1, 0.4])!;
  const relinkChance = randomElement(random, [0.01, 0.05])!;
  const noticeChance = randomElement(random, [0.2, 0.5, 0.9])!;
  /** Messages of this type are slow, so that much happens while they are in flight. */
  const slow = randomElement(random, ['', 'promise', 'welcome', 'withdraw']);
  /** If false, the messages with lists of candidates are always lost. */
  const passesLists = randomChance(random, 0.5);

  const start = (name: string): BootstrapProcess =>
    new BootstrapProcess(
      { name, bus: { host: 'h', port: 1 }, expectNodes: options.expectNodes, alone: false },
      {
        random,
        send: (to, message) => {
          put({ from: name, to, message: message.type === 'hello' && !passesLists ? withoutList(message) : message });
          return true;
        },
        event: event => {
          if (event.type === 'bootstrapped') bootstraps++;
          const detail = 'cluster' in event ? event.cluster.id.slice(0, 4) : JSON.stringify(event);
          trace.push(`  ${processes.get(name)!.identity.actor} ${event.type} ${detail}`);
        },
      },
    );
  const put = (one: Sent) => {
    if (one.message.type === 'hello') {
      const older = inFlight.findIndex(({ from, to, message }) => {
        return message.type === 'hello' && from === one.from && to === one.to;
      });
      if (older >= 0) inFlight.splice(older, 1);
    }
    if (inFlight.length >= MAX_IN_FLIGHT) inFlight.splice(randomBelow(random, inFlight.length), 1);
    inFlight.push(one);
  };
  const processes = new Map(names.map(name => [name, start(name)]));
  const link = (from: string, to: string) => processes.get(from)!.linkTo(processes.get(to)!);
  const deliver = () => {
    if (inFlight.length === 0) return;
    const index = randomBelow(random, inFlight.length);
    const { from, to, message } = inFlight[index]!;
    if (message.type === slow && randomChance(random, 0.95)) return;
    if (!randomChance(random, 0.1)) inFlight.splice(index, 1);
    if (message.type !== 'hello') trace.push(`${message.from} > ${message.to} ${message.type}`);
    const process = processes.get(to)!;
    process.core.receive(from, message, process.nowMs);
    if (message.type === 'propose' && randomChance(random, 0.1)) process.core.linkDown(from);
    // These messages decide most, so they are a good time to crash.
    if (message.type !== 'hello' && randomChance(random, dyingChance)) restart(randomChance(random, 0.5) ? from : to);
  };
  const tick = () => {
    const process = processes.get(randomElement(random, names)!)!;
    process.nowMs += 100 + randomBelow(random, randomChance(random, 0.05) ? 3_000 : 300);
    process.core.tick(process.nowMs);
  };
  const relink = () => {
    const [from, to] = [randomElement(random, names)!, randomElement(random, names)!];
    if (from === to) return;
    if (randomChance(random, 0.7)) {
      link(from, to);
      if (randomChance(random, 0.7)) link(to, from);
    } else processes.get(from)!.core.linkDown(to);
  };
  const restart = (victim: string) => {
    const former = processes.get(victim)!;
    if (!options.mayRestart(former)) return;
    restarts++;
    trace.push(`${former.identity.actor} restarts`);
    processes.set(victim, start(victim));
    // Some nodes notice at once.
    for (const name of names)
      if (name !== victim && randomChance(random, noticeChance)) {
        if (randomChance(random, 0.7)) link(name, victim);
        if (randomChance(random, 0.7)) link(victim, name);
      }
  };

  const linkChance = randomElement(random, [0.3, 0.6, 1])!;
  /** Which nodes meet at which step, so that their views differ for a while. */
  const meetings = names.flatMap(from =>
    names.flatMap(to => {
      const atStep = randomChance(random, linkChance) ? 0 : randomBelow(random, 200);
      return from < to ? [{ from, to, atStep }] : [];
    }),
  );
  for (let step = 0; step < options.steps; step++) {
    for (const { from, to, atStep } of meetings)
      if (atStep === step) {
        link(from, to);
        link(to, from);
      }
    if (randomChance(random, restartChance)) restart(randomElement(random, names)!);
    else if (randomChance(random, relinkChance)) relink();
    else if (randomChance(random, 0.3)) tick();
    else deliver();
    const ids = new Set([...processes.values()].map(({ core }) => core.cluster?.id));
    ids.delete(undefined);
    if (ids.size > 1)
      throw new Error(`Two clusters live at step ${step} of seed ${options.seed}:\n${trace.slice(-60).join('\n')}`);
  }
  return { processes: [...processes.values()], trace, bootstraps, restarts };
}

function withoutList(message: BootstrapMessage & { type: 'hello' }): BootstrapMessage {
  const { from, to, type, nonce, keyspaces } = message;
  return { from, to, type, nonce, keyspaces };
}
