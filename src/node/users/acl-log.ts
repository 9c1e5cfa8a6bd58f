import type { AclLogEntry, AclLogEvent, DenialLog } from '../../commands/permissions/users.ts';
import type { Clock } from '../../lib/ports/clock.ts';

/** As in Redis: identical denials within this time are grouped, if the entry is among the last ten. */
const GROUPING_MS = 60_000;
const GROUPED_AMONG = 10;

/** `ACL LOG`, and the denial counters in `INFO`. */
export class AclLog implements DenialLog {
  /** `acllog-max-len`. */
  maxLength = 128;
  counts: Record<AclLogEvent['reason'], number> = noDenials();
  readonly #clock: Clock;
  #nextId = 0;
  #entries: AclLogEntry[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get entries(): readonly AclLogEntry[] {
    return this.#entries;
  }

  add(denial: AclLogEvent): void {
    const atMs = this.#clock.monotonicMs();
    const updatedWallMs = Math.floor(this.#clock.wallMs());
    this.counts[denial.reason]++;
    const same = this.#entries
      .slice(0, GROUPED_AMONG)
      .findIndex(each => isSame(each, denial) && atMs - each.atMs <= GROUPING_MS);
    const { count, id, createdWallMs } =
      same < 0 ? { count: 0, id: this.#nextId++, createdWallMs: updatedWallMs } : this.#entries.splice(same, 1)[0]!;
    this.#entries.unshift({ ...denial, count: count + 1, atMs, id, createdWallMs, updatedWallMs });
    this.#entries.splice(this.maxLength);
  }

  clear(): void {
    this.#entries = [];
  }

  resetCounts(): void {
    this.counts = noDenials();
  }
}

function noDenials(): AclLog['counts'] {
  return { auth: 0, db: 0, command: 0, key: 0, channel: 0 };
}

function isSame(a: AclLogEvent, b: AclLogEvent): boolean {
  return a.reason === b.reason && a.context === b.context && a.object === b.object && a.username === b.username;
}
