import { LuaString } from './lua-string.ts';
import { fallBack, meter, STEPS } from './meter.ts';

/** Takes ownership of its arguments. */
export type LuaFunction = (args: Value[]) => Results;

/** A single result needs no array. The caller owns an array. */
export type Results = Value | Value[];

/** A read-only global table such as `string`. Compiled code can only look up its fields. */
export type LibraryTable = ReadonlyMap<string, Value>;

/** Undefined is nil, and null is `cjson.null`. */
export type Value = undefined | null | boolean | number | LuaString | LuaFunction | LuaTable | LibraryTable;

/** Lua hashes other values by their address, which compiled code does not know. */
type Key = boolean | number | LuaString;

interface Slot {
  key: Key | undefined;
  value: Value;
  next: Slot | undefined;
  readonly index: number;
}

const NO_SLOTS: readonly Slot[] = emptySlots(0);
/** Larger integers are never in the array part. */
const MAX_ARRAY_BITS = 26;
/** Scratch space of `#rehash`: how many keys need an array part of 2^i elements, and fit no smaller one. */
const needing = new Int32Array(MAX_ARRAY_BITS + 1);
const STEPS_PER_SLOT = 40;
const STEPS_PER_COLLISION = 4;

/**
 * A table with the layout that it has in Lua 5.1, which scripts can observe: in the order of `pairs` and `cjson`, and in
 * the length of a table with holes. It has an array part, and a hash part with chains inside it (Brent's variation).
 * Both are resized only when the hash part is full. A key keeps its slot after it is set to nil.
 */
export class LuaTable {
  #array: Value[];
  #slots = NO_SLOTS;
  /** Free slots are taken from the end. There is none from this index on. */
  #freeBelow = 0;

  /** @param isCharged false outside a run. */
  constructor(elements: number, fields: number, isCharged = true) {
    if (isCharged) meter.spend(STEPS.allocation + STEPS.value * elements);
    this.#array = nils(elements);
    if (fields > 0) this.#allocateSlots(fields);
  }

  /** Replaces the whole content by these elements. It takes ownership of the array. */
  reset(elements: Value[]): void {
    this.#array = elements;
    this.#slots = NO_SLOTS;
    this.#freeBelow = 0;
  }

  get hasHashPart(): boolean {
    return this.#slots.length > 0;
  }

  get(key: Value): Value {
    if (this.#isInArray(key)) return this.#array[(key as number) - 1];
    return this.#find(key)?.value;
  }

  /** `get` for a string. */
  getField(name: LuaString): Value {
    const slots = this.#slots;
    if (slots.length === 0) return undefined;
    let slot: Slot | undefined = slots[name.hash & (slots.length - 1)]!;
    for (; slot !== undefined && !equal(slot.key, name); slot = slot.next) meter.left -= STEPS_PER_COLLISION;
    return slot?.value;
  }

  set(key: Value, value: Value): void {
    if (this.#isInArray(key)) {
      this.#array[(key as number) - 1] = value;
      return;
    }
    const slot = this.#findStable(key);
    if (slot !== undefined) slot.value = value;
    else if (isKey(key)) this.#insert(key, value);
    else fallBack();
  }

  /** Stores the list items of a table constructor after the first `offset`. */
  setList(offset: number, values: readonly Value[]): void {
    meter.spend(STEPS.value * values.length);
    if (offset + values.length > this.#array.length) this.#resize(offset + values.length, this.#slots.length);
    for (let i = 0; i < values.length; i++) this.#array[offset + i] = values[i];
  }

  /** The operator `#`: an element that is followed by nil, as Lua's binary search finds it. */
  get length(): number {
    meter.spend(STEPS.call);
    let present = 0;
    let absent = this.#array.length;
    if (absent === 0 || this.#array[absent - 1] !== undefined) {
      for (present = absent++; this.get(absent) !== undefined; absent *= 2) {
        if (absent > 2 ** MAX_ARRAY_BITS) fallBack();
        present = absent;
      }
    }
    while (absent - present > 1) {
      const middle = (present + absent) >>> 1;
      if (this.get(middle) === undefined) absent = middle;
      else present = middle;
    }
    return present;
  }

  /** The key and value after this key, or the first after nil. Undefined at the end. */
  next(key: Value): [key: Value, value: Value] | undefined {
    const array = this.#array;
    const slots = this.#slots;
    let at = 0;
    if (this.#isInArray(key)) at = key as number;
    else if (key !== undefined) at = array.length + (this.#findStable(key) ?? fallBack()).index + 1;
    for (; at < array.length; at++, meter.left--) if (array[at] !== undefined) return [at + 1, array[at]];
    for (at -= array.length; at < slots.length; at++, meter.left--) {
      const { key: found, value } = slots[at]!;
      if (value !== undefined) return [found, value];
    }
    return undefined;
  }

  #isInArray(key: Value): boolean {
    return typeof key === 'number' && (key | 0) === key && key > 0 && key <= this.#array.length;
  }

  #find(key: Value): Slot | undefined {
    if (!this.hasHashPart) return undefined;
    if (!isKey(key)) return void meter.spend(STEPS_PER_COLLISION * this.#slots.length);
    let slot: Slot | undefined = this.#homeOf(key);
    for (; slot !== undefined && !equal(slot.key, key); slot = slot.next) meter.left -= STEPS_PER_COLLISION;
    return slot;
  }

  /** Whether Lua still finds the slot of a removed string depends on its garbage collector. */
  #findStable(key: Value): Slot | undefined {
    const slot = this.#find(key);
    return slot !== undefined && slot.value === undefined && key instanceof LuaString ? fallBack() : slot;
  }

  /** The first slot of the key's chain. */
  #homeOf(key: Key): Slot {
    const mask = this.#slots.length - 1;
    if (key instanceof LuaString) return this.#slots[key.hash & mask]!;
    return this.#slots[typeof key === 'number' ? hashOfNumber(key) % (mask | 1) : Number(key) & mask]!;
  }

  #insert(key: Key, value: Value): void {
    meter.spend(STEPS_PER_SLOT);
    const slot = this.hasHashPart ? this.#claim(this.#homeOf(key)) : undefined;
    if (slot === undefined) {
      this.#rehash(key);
      return this.set(key, value);
    }
    slot.key = key;
    slot.value = value;
  }

  /** A slot for a new key in the chain that starts at `home`. Undefined if there is no free one. */
  #claim(home: Slot): Slot | undefined {
    if (home.value === undefined) return home;
    const free = this.#takeFree();
    if (free === undefined) return undefined;
    let previous = this.#homeOf(home.key!);
    free.next = home.next;
    if (previous === home) {
      home.next = free;
      return free;
    }
    // The occupant belongs to another chain, and has to move.
    for (; previous.next !== home; previous = previous.next!) meter.left -= STEPS_PER_COLLISION;
    previous.next = free;
    free.key = home.key;
    free.value = home.value;
    home.next = undefined;
    return home;
  }

  #takeFree(): Slot | undefined {
    while (this.#freeBelow > 0) {
      const slot = this.#slots[--this.#freeBelow]!;
      if (slot.key === undefined) return slot;
    }
    return undefined;
  }

  /** Makes space for a key. The array part becomes the largest power of two that is more than half full. */
  #rehash(added: Key): void {
    meter.spend(STEPS.value * (this.#array.length + this.#slots.length));
    const array = this.#array;
    const slots = this.#slots;
    let keys = 1;
    let maxBits = countNeed(added, -1);
    for (let i = 0; i < array.length; i++) {
      if (array[i] === undefined) continue;
      keys++;
      maxBits = countNeed(i + 1, maxBits);
    }
    for (let i = 0; i < slots.length; i++) {
      if (slots[i]!.value === undefined) continue;
      keys++;
      maxBits = countNeed(slots[i]!.key!, maxBits);
    }
    let size = 0;
    let inArray = 0;
    for (let bits = 0, fitting = 0; bits <= maxBits; bits++) {
      fitting += needing[bits]!;
      if (2 * fitting <= 1 << bits) continue;
      size = 1 << bits;
      inArray = fitting;
    }
    this.#resize(size, keys - inArray);
  }

  #resize(elements: number, fields: number): void {
    meter.spend(STEPS.allocation + STEPS.value * elements);
    const array = this.#array;
    const slots = this.#slots;
    while (array.length < elements) array.push(undefined);
    if (array.length > elements) this.#array = array.slice(0, elements);
    this.#allocateSlots(fields);
    for (let i = elements; i < array.length; i++) if (array[i] !== undefined) this.set(i + 1, array[i]);
    for (let i = slots.length - 1; i >= 0; i--) {
      const { key, value } = slots[i]!;
      if (value !== undefined) this.set(key, value);
    }
  }

  #allocateSlots(fields: number): void {
    const size = fields === 0 ? 0 : 1 << bitsFor(fields);
    meter.spend(STEPS.allocation + STEPS_PER_SLOT * size);
    this.#slots = size === 0 ? NO_SLOTS : emptySlots(size);
    this.#freeBelow = size;
  }
}

/** The operator `==`. */
export function equal(a: Value, b: Value): boolean {
  if (a === b) return true;
  if (!(a instanceof LuaString && b instanceof LuaString)) return false;
  // Lua compares two pointers. This only bounds the time here.
  meter.left -= a.length >>> 6;
  return a.equals(b);
}

/** Counts a key in `needing`, which is valid up to the index `maxBits`. @returns the new `maxBits`. */
function countNeed(key: Key, maxBits: number): number {
  if (typeof key !== 'number' || (key | 0) !== key || key < 1 || key > 2 ** MAX_ARRAY_BITS) return maxBits;
  const bits = bitsFor(key);
  for (let unused = maxBits + 1; unused <= bits; unused++) needing[unused] = 0;
  needing[bits]!++;
  return Math.max(bits, maxBits);
}

function emptySlots(count: number): Slot[] {
  const slots = new Array<Slot>(count);
  for (let index = 0; index < count; index++)
    slots[index] = { key: undefined, value: undefined, next: undefined, index };
  return slots;
}

function nils(count: number): Value[] {
  const values = new Array<Value>(count);
  for (let i = 0; i < count; i++) values[i] = undefined;
  return values;
}

function isKey(value: Value): value is Key {
  return (
    value instanceof LuaString || typeof value === 'boolean' || (typeof value === 'number' && !Number.isNaN(value))
  );
}

/** The base-2 logarithm, rounded up. */
function bitsFor(count: number): number {
  return 32 - Math.clz32(count - 1);
}

const DOUBLE = new Float64Array(1);
const HALVES = new Uint32Array(DOUBLE.buffer);

function hashOfNumber(number: number): number {
  // Adding 0 turns −0 into 0.
  DOUBLE[0] = number + 0;
  return (HALVES[0]! + HALVES[1]!) >>> 0;
}
