import type { ByteRange } from '../../../lib/byte-range.ts';
import { type DeadlinePair, EarliestDeadlines, isDue } from '../../../storage/records/deadline.ts';
import { NEVER } from '../../../storage/records/record.ts';
import { hasDeadlines } from '../open-collection.ts';
import { PackedHash } from '../packed/packed-hash.ts';
import type { HashWithDeadlines } from './deadlines.ts';

const DEADLINE_BYTES = 8;

/** A small hash with expiring fields: a `PackedHash` in which every value ends with its deadline (f64). */
export class PackedExpiringHash extends PackedHash implements HashWithDeadlines {
  /** @param value a record's value with or without deadlines. */
  constructor(value: ByteRange | undefined) {
    const isPlain = value !== undefined && !hasDeadlines(value.bytes, value.start);
    super(isPlain ? undefined : value);
    if (!isPlain) return;
    const plain = new PackedHash(value);
    plain.visit(0, plain.size, (field, each) => append(this, field, withDeadline(each, NEVER)));
  }

  /** The same fields in the encoding that has no deadlines. */
  toPlain(): PackedHash {
    const plain = new PackedHash(undefined);
    this.visit(0, this.size, (field, value) => append(plain, field, value));
    return plain;
  }

  override get(field: Uint8Array): Buffer | undefined {
    return super.get(field)?.subarray(0, -DEADLINE_BYTES);
  }

  override set(field: Uint8Array, value: Uint8Array): boolean {
    return super.set(field, withDeadline(value, this.deadlineOf(field)));
  }

  override visit(from: number, count: number, each: (field: Buffer, value: Buffer, deadline: number) => void): void {
    super.visit(from, count, (field, stored) => each(field, stored.subarray(0, -DEADLINE_BYTES), deadlineIn(stored)));
  }

  get earliest(): EarliestDeadlines {
    const { elements } = this;
    const earliest = new EarliestDeadlines();
    for (let at = elements.offsetOf(0); elements.has(at);) {
      at = elements.next(elements.next(at));
      earliest.add(elements.doubleAt(at - DEADLINE_BYTES));
    }
    return earliest;
  }

  deadlineOf(field: Uint8Array): number {
    const stored = super.get(field);
    return stored === undefined ? NEVER : deadlineIn(stored);
  }

  setDeadline(field: Uint8Array, deadline: number): void {
    super.set(field, withDeadline(this.get(field)!, deadline));
  }

  countDue(until: DeadlinePair): number {
    return this.earliest.anyIsDue(until) ? this.dueFields(until, 0, this.size).length : 0;
  }

  dueFields(until: DeadlinePair, from: number, count: number): Buffer[] {
    const due: Buffer[] = [];
    this.visit(0, this.size, (field, _value, deadline) => {
      if (isDue(deadline, until)) due.push(Buffer.from(field));
    });
    return due.slice(from, from + count);
  }

  positionOf(field: Uint8Array): number {
    const { elements } = this;
    const found = elements.find(field, 2);
    let position = 0;
    for (let at = elements.offsetOf(0); at < found; at = elements.next(elements.next(at))) position++;
    return position;
  }
}

function append({ elements }: PackedHash, field: Uint8Array, stored: Uint8Array): void {
  elements.replace(elements.length, elements.length, 2, field, stored);
}

function withDeadline(value: Uint8Array, deadline: number): Buffer {
  const stored = Buffer.allocUnsafe(value.length + DEADLINE_BYTES);
  stored.set(value);
  stored.writeDoubleLE(deadline, value.length);
  return stored;
}

function deadlineIn(stored: Buffer): number {
  return stored.readDoubleLE(stored.length - DEADLINE_BYTES);
}
