import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { HotKeyMetric, HotKeyOptions, HotKeyReport, HotKeyTracking, Usage } from '../../commands/ports/stats.ts';
import { HeavyHitters } from '../../lib/heavy-hitters.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { SeededRandom } from '../../lib/seeded-random.ts';
import { slotOf } from '../../protocol/redis/slots.ts';

const TRACKED_KEYS = 1_024;
/** Further keys of a command have too small a share to matter, and would take long. */
const MAX_KEYS_PER_COMMAND = 1_024;
const MAX_SHOWN_KEY_BYTES = 1_024;

export type CpuSeconds = () => { readonly system: number; readonly user: number };
type Times = HotKeyReport['elapsed'];

interface Measurement extends Pick<HotKeyReport, 'options' | 'startedWallMs' | 'usage'> {
  readonly start: Times;
  end: Times | undefined;
  /** A name is the database as one character, followed by the key in latin1. */
  readonly keys: Readonly<Record<HotKeyMetric, HeavyHitters>>;
}

/** Attributes the time and the traffic of this node's clients to their keys. */
export class HotKeys implements HotKeyTracking {
  isActive = false;
  readonly #clock: Clock;
  readonly #cpuSeconds: CpuSeconds;
  readonly #random = new SeededRandom(1);
  #measurement: Measurement | undefined;

  constructor(clock: Clock, cpuSeconds: CpuSeconds) {
    this.#clock = clock;
    this.#cpuSeconds = cpuSeconds;
  }

  start(options: HotKeyOptions): void {
    this.isActive = true;
    this.#measurement = {
      options,
      startedWallMs: this.#clock.wallMs(),
      start: this.#times(),
      end: undefined,
      usage: {
        all: { cpu: 0, net: 0 },
        selected: { cpu: 0, net: 0 },
        sampled: { cpu: 0, net: 0 },
        keys: { cpu: 0, net: 0 },
      },
      keys: { cpu: new HeavyHitters(TRACKED_KEYS), net: new HeavyHitters(TRACKED_KEYS) },
    };
  }

  stop(): void {
    this.isActive = false;
    this.#measurement!.end = this.#times();
  }

  reset(): void {
    this.#measurement = undefined;
  }

  tick(nowMs: number): void {
    if (this.isActive && nowMs - this.#measurement!.start.ms >= this.#measurement!.options.durationMs) this.stop();
  }

  /** Call this for each completed command while `isActive`. Its keys get equal shares. */
  record(db: number, command: RegisteredCommand, args: readonly Buffer[], ms: number, replyBytes: number): void {
    const { options, usage, keys } = this.#measurement!;
    const indexes = command.keyIndexes(args);
    if (indexes.length === 0) return;
    const used = { cpu: 1_000 * ms, net: requestBytesOf(args) + replyBytes };
    addTo(usage.all, used);
    if (options.slots?.has(slotOf(args[indexes[0]!]!)) === false) return;
    addTo(usage.selected, used);
    if (this.#random.uint32() % options.sampleRatio !== 0) return;
    addTo(usage.sampled, used);
    const share = { cpu: used.cpu / indexes.length, net: Math.floor(used.net / indexes.length) };
    for (const index of indexes.slice(0, MAX_KEYS_PER_COMMAND)) {
      const name = String.fromCharCode(db) + args[index]!.toString('latin1', 0, MAX_SHOWN_KEY_BYTES);
      for (const metric of options.metrics) keys[metric].add(name, share[metric]);
      addTo(usage.keys, share);
    }
  }

  report(): HotKeyReport | undefined {
    if (this.#measurement === undefined) return undefined;
    const { start, end = this.#times(), keys, ...rest } = this.#measurement;
    return {
      ...rest,
      elapsed: { ms: end.ms - start.ms, userMs: end.userMs - start.userMs, systemMs: end.systemMs - start.systemMs },
      keysBy: metric =>
        keys[metric].ranking().map(({ name, weight }) => ({
          db: name.charCodeAt(0),
          key: Buffer.from(name.slice(1), 'latin1'),
          amount: weight,
        })),
    };
  }

  #times(): Times {
    const { user, system } = this.#cpuSeconds();
    return { ms: this.#clock.monotonicMs(), userMs: 1_000 * user, systemMs: 1_000 * system };
  }
}

function addTo(total: Usage, { cpu, net }: Usage): void {
  total.cpu += cpu;
  total.net += net;
}

/** The size of the command in RESP. */
function requestBytesOf(args: readonly Buffer[]): number {
  return args.reduce((bytes, { length }) => bytes + `$${length}\r\n\r\n`.length + length, `*${args.length}\r\n`.length);
}
