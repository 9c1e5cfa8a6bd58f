import type { StackFunction } from '../lua/libraries/library.ts';
import type { LuaType } from '../lua/lua.ts';
import { MIN_BUFFER_BYTES } from '../lua/lua.ts';
import type { LuaStack } from '../lua/lua-stack.ts';
import { interned, isTrue, parseNumber, toNumber, toTable, toText, typeOf } from './conversions.ts';
import { LuaString } from './lua-string.ts';
import { fallBack, MAX_VALUES, meter, STEPS } from './meter.ts';
import { LuaTable, type Results, type Value } from './table.ts';

const NO_PAUSES: LuaStack['pauses'] = {
  stepsInSlice: 0,
  areDue: false,
  arePossible: () => false,
  return: (_coroutine, results) => results,
  wait: fallBack,
};

/**
 * Lua's stack for the values of compiled code. With it, both tiers share one implementation of `redis`, `cjson`,
 * `cmsgpack`, `struct` and `bit`, and of the conversions from and to replies. Any error falls back.
 */
export class ValueStack implements LuaStack {
  readonly version: number;
  readonly maxBufferBytes = (): number => MIN_BUFFER_BYTES;
  readonly coroutine = 0;
  readonly pauses = NO_PAUSES;
  #values: Value[] = [];
  #top = 0;

  constructor(version: number) {
    this.version = version;
  }

  /** Calls a host function. @returns its results. */
  call(hostFunction: StackFunction, args: Value[]): Results {
    meter.spend(STEPS.stackValue * args.length);
    this.reset(args);
    const results = hostFunction(this);
    return results === 1 ? args[this.#top - 1] : args.slice(this.#top - results, this.#top);
  }

  reset(values: Value[], top = values.length): void {
    this.#values = values;
    this.#top = top;
  }

  get top(): number {
    return this.#top;
  }

  set top(count: number) {
    while (this.#top < count) this.pushNil();
    this.#top = count;
  }

  pop(count = 1): void {
    this.#top -= count;
  }

  chargeSteps(steps: number): void {
    if (steps > 0) meter.spend(Math.ceil(steps));
  }

  reserve(values: number): boolean {
    return this.#top + values <= MAX_VALUES || fallBack();
  }

  #offsetOf(index: number): number {
    return index < 0 ? this.#top + index : index - 1;
  }

  #at(index: number): Value {
    return index > this.#top ? undefined : this.#values[this.#offsetOf(index)];
  }

  #push(value: Value): void {
    meter.spend(STEPS.stackValue);
    this.#values[this.#top++] = value;
  }

  take(): Value {
    return this.#values[--this.#top];
  }

  // Reading

  typeOf(index: number): LuaType {
    return index > this.#top ? 'none' : typeOf(this.#at(index));
  }

  isGiven(index: number): boolean {
    return this.#at(index) !== undefined;
  }

  isNumeric(index: number): boolean {
    return parseNumber(this.#at(index)) !== undefined;
  }

  boolean(index: number): boolean {
    return isTrue(this.#at(index));
  }

  number(index: number): number {
    return withoutNaN(parseNumber(this.#at(index)) ?? 0);
  }

  checkNumber(index: number): number {
    return withoutNaN(toNumber(this.#at(index)));
  }

  checkString(index: number): void {
    this.#string(index);
  }

  /** Like Lua, this converts a number in place. */
  #string(index: number): LuaString {
    const text = toText(this.#at(index));
    meter.spend(text.length);
    this.#values[this.#offsetOf(index)] = text;
    return text;
  }

  text(index: number): string {
    return this.#string(index).text;
  }

  bytes(index: number): Buffer {
    return this.#string(index).bytes;
  }

  view(index: number): Buffer {
    return this.bytes(index);
  }

  lengthOf(index: number): number {
    return this.#string(index).length;
  }

  /** `commandCall` takes the arguments of commands itself. */
  readonly shortArguments = fallBack;

  // Writing

  pushNil(): void {
    this.#push(undefined);
  }

  pushNull(): void {
    this.#push(null);
  }

  pushBoolean(value: boolean): void {
    this.#push(value);
  }

  pushNumber(value: number): void {
    this.#push(value);
  }

  pushBytes(bytes: Buffer, from = 0, to = bytes.length): void {
    meter.intern(to - from);
    this.#push(LuaString.ofBytes(bytes, from, to));
  }

  pushText(latin1: string): void {
    this.#push(interned(latin1));
  }

  copy(index: number): void {
    this.#push(this.#at(index));
  }

  insert(index: number): void {
    this.#values.splice(this.#offsetOf(index), 0, this.#at(-1));
  }

  replace(index: number): void {
    this.#values[this.#offsetOf(index)] = this.take();
  }

  // Tables

  newTable(elements = 0, fields = 0): void {
    this.#push(new LuaTable(elements, fields));
  }

  pushElement(table: number, i: number): void {
    this.#push(toTable(this.#at(table)).get(i));
  }

  setElement(table: number, i: number): void {
    toTable(this.#at(table)).set(i, this.take());
  }

  pushField(table: number, name: string): void {
    const fields = toTable(this.#at(table));
    meter.intern(name.length);
    this.#push(fields.hasHashPart ? fields.get(LuaString.ofText(name)) : undefined);
  }

  setField(table: number, name: string): void {
    toTable(this.#at(table)).set(interned(name), this.take());
  }

  setPair(table: number): void {
    toTable(this.#at(table)).set(this.#at(-2), this.#at(-1));
    this.pop(2);
  }

  next(table: number): boolean {
    const pair = toTable(this.#at(table)).next(this.take());
    if (pair === undefined) return false;
    this.#push(pair[0]);
    this.#push(pair[1]);
    return true;
  }

  /** Compiled code cannot set a metatable. */
  pushMetatable(): boolean {
    meter.spend(STEPS.stackValue);
    return false;
  }

  readonly setMetatable = fallBack;
  readonly raise = fallBack;
  readonly fail = fallBack;
  readonly failArgument = fallBack;
}

/** A library can reveal the bits of a NaN, which JavaScript does not preserve. */
function withoutNaN(number: number): number {
  return Number.isNaN(number) ? fallBack() : number;
}
