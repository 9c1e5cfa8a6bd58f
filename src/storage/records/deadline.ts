import { NEVER } from './record.ts';

/*
 * A deadline is the stored expiry of a key or a field. Usually it is a time on the store's clock. A strong keyspace also
 * has absolute deadlines, as from `EXPIREAT`, which are Unix times. They are encoded above all safe integers, where
 * doubles are 4 apart. So both kinds fit one number, and each is a range of its own in an ordered index.
 */

export const FIRST_ABSOLUTE = 2 ** 54;
const SPACING = 4;
/** The year 144,683. */
const MAX_ABSOLUTE_MS = FIRST_ABSOLUTE / SPACING - 1;

/** Encodes a Unix time as an absolute deadline. `NEVER` and times too distant to encode stay as they are. */
export function absolute(unixMs: number): number {
  return unixMs === NEVER || unixMs > MAX_ABSOLUTE_MS ? unixMs : FIRST_ABSOLUTE + SPACING * Math.floor(unixMs);
}

export function isAbsolute(deadline: number): boolean {
  return deadline >= FIRST_ABSOLUTE;
}

/** Whether the number is a distant time or an absolute deadline. A clock's offset can push the former past safe integers. */
export function isLargeDeadline(value: number): boolean {
  return value > Number.MAX_SAFE_INTEGER && value < 2 * FIRST_ABSOLUTE;
}

/** Reverses `absolute`, and leaves any other time as it is. */
export function plainMs(deadline: number): number {
  return deadline < FIRST_ABSOLUTE ? deadline : (deadline - FIRST_ABSOLUTE) / SPACING;
}

/** One deadline of each kind. */
export interface DeadlinePair {
  readonly relative: number;
  readonly absolute: number;
}

/** For a store without absolute deadlines. */
export function relativeUntil(ms: number): DeadlinePair {
  return { relative: ms, absolute: NEVER };
}

/** @param until the latest deadlines that have passed. */
export function isDue(deadline: number, until: DeadlinePair): boolean {
  return deadline !== NEVER && deadline <= (deadline < FIRST_ABSOLUTE ? until.relative : until.absolute);
}

/** The earliest of some deadlines; infinite for a kind of which there is none. */
export class EarliestDeadlines implements DeadlinePair {
  relative = Number.POSITIVE_INFINITY;
  absolute = Number.POSITIVE_INFINITY;

  get isEmpty(): boolean {
    return Math.min(this.relative, this.absolute) === Number.POSITIVE_INFINITY;
  }

  add(deadline: number): void {
    if (deadline >= FIRST_ABSOLUTE) this.absolute = Math.min(this.absolute, deadline);
    else if (deadline !== NEVER) this.relative = Math.min(this.relative, deadline);
  }

  anyIsDue(until: DeadlinePair): boolean {
    return this.relative <= until.relative || this.absolute <= until.absolute;
  }
}
