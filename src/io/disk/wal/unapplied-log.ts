import { rmSync } from 'node:fs';
import { assert } from '../../../lib/assert.ts';
import type { KeyRange } from '../../../lib/ports/disk.ts';
import { keepAsDamaged } from '../blocking-files.ts';
import { isUnreadable, StoreError } from '../disk-failure.ts';
import type { LogAnchor } from '../lsm/manifest.ts';
import { Memtable } from '../lsm/memtable.ts';
import { blocksOf, type CheckedSegment, checkSegment } from './wal-reader.ts';
import { type Segment, segmentPath } from './wal-segment.ts';

/** A durable part of the WAL: a segment up to `end`. `isSealed` if the segment is complete. */
export interface LogPart {
  readonly segment: Segment;
  readonly end: number;
  readonly isSealed: boolean;
  /** The number of the record after it, according to its writer. A damaged segment cannot tell. */
  readonly nextRecord?: number;
  /** Whether its damage was reported at open. */
  readonly isDamaged?: boolean;
}

/** What the tables lack of the WAL. The methods throw StoreError or the system error. */
export class UnappliedLog {
  /** One for each segment, in order. The manifest tells how much of the first is applied. */
  readonly parts: LogPart[] = [];
  readonly #path: string;
  readonly #applied: () => LogAnchor;
  readonly #next: { readonly segment: number; readonly record: number };

  /** @param next the numbers with which this process has continued the WAL. */
  constructor(path: string, applied: () => LogAnchor, next: { readonly segment: number; readonly record: number }) {
    this.#path = path;
    this.#applied = applied;
    this.#next = next;
  }

  add(part: LogPart): void {
    const last = this.parts.at(-1);
    assert(
      last === undefined || part.segment.number === last.segment.number + (last.isSealed ? 1 : 0),
      'Cannot follow the WAL: a segment is out of order',
    );
    if (last?.isSealed === false) this.parts.pop();
    this.parts.push(part);
  }

  /** The oldest parts up to about this many bytes. None if all are applied. */
  nextGroup(limit: number): readonly LogPart[] {
    const [first] = this.parts;
    const isApplied = first?.segment.number === this.#applied().segment && this.bytesOf([first]) <= 0;
    if (first === undefined || (isApplied && !first.isSealed)) return [];
    const last = this.parts.findIndex((_, i, all) => this.bytesOf(all.slice(0, i + 1)) >= limit);
    return this.parts.slice(0, last < 0 ? undefined : last + 1);
  }

  /** Where the WAL continues once the oldest parts are applied. @param segments what `check` has found of them. */
  anchorAfter(group: readonly LogPart[], segments: readonly CheckedSegment[]): LogAnchor {
    const { segment, end, isSealed, nextRecord } = group.at(-1)!;
    // A recovery skips the numbers of missing segments.
    const following = this.parts[group.length]?.segment.number ?? segment.number + 1;
    const position = isSealed ? { segment: following, offset: 0 } : { segment: segment.number, offset: end };
    if (nextRecord !== undefined) return { ...position, record: nextRecord >>> 0 };
    const { record: before } = this.#applied();
    // The segments of schema 7 have no anchor.
    if (before === undefined && position.segment < this.#next.segment) return position;
    const numbered = segments.filter(({ segment }) => before !== undefined || segment.number >= this.#next.segment);
    const record = numbered.findLast(({ records }) => records)?.records?.[1] ?? before ?? this.#next.record;
    return { ...position, record: record >>> 0 };
  }

  /** Verifies what is not applied of these parts. @returns what is readable, and any damage that is new. */
  check(parts: readonly LogPart[]): { segments: CheckedSegment[]; damaged: LogPart[]; damage: string | undefined } {
    const segments: CheckedSegment[] = [];
    const damaged: LogPart[] = [];
    for (const part of parts.filter(each => this.bytesOf([each]) > 0)) {
      try {
        const checked = checkSegment(this.#path, part.segment, this.#appliedIn(part.segment), part.end);
        segments.push(checked);
        if (checked.end !== part.end || (checked.badAt !== undefined && !part.isDamaged)) damaged.push(part);
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        damaged.push(part);
      }
    }
    const last = damaged.at(-1);
    return { segments, damaged, damage: last && `wal-${last.segment.number} is damaged before ${last.end}` };
  }

  #appliedIn({ number }: Segment): number {
    const { segment, offset } = this.#applied();
    return number === segment ? offset : 0;
  }

  bytesOf(parts: readonly LogPart[] = this.parts): number {
    return parts.reduce((sum, { segment, end }) => sum + end - this.#appliedIn(segment), 0);
  }

  /** What is readable of these parts. @param withValues as for `Memtable`. */
  memtableOf(parts: readonly LogPart[], withValues: readonly KeyRange[] | 'all' = []): Memtable {
    const { segments, damage } = this.check(parts);
    // Compactions may skip what is unreadable, since its checkpoint will report it.
    if (damage !== undefined && withValues.length > 0) throw new StoreError('corrupt', damage);
    return new Memtable(blocksOf(this.#path, segments), withValues);
  }

  /** Deletes the sealed segments of a group that has been applied. */
  retire(group: readonly LogPart[], damaged: readonly LogPart[]): void {
    for (const part of this.parts.splice(0, group.filter(({ isSealed }) => isSealed).length)) {
      const file = segmentPath(this.#path, part.segment);
      if (part.isDamaged || damaged.includes(part)) keepAsDamaged(file);
      else rmSync(file, { force: true });
    }
  }
}
