import type { Steps } from '../../../lib/steps.ts';
import { CommandError } from '../../../protocol/resp/command-error.ts';
import { type Codec, CompactList, type Sequence } from '../../dataset/compact-list.ts';
import { type Meter, VALUE_UNITS } from '../../dataset/meter.ts';
import { MAX_MATCHES } from '../limits.ts';
import { areEqual, JsonNode, type Scalar } from '../text/json-node.ts';
import { isNumber } from '../text/numbers.ts';
import { matchesRegex } from './regexes.ts';
import type { Comparison, Operand, Query, RegexOperator, Segment, Selector, Slice, Test } from './syntax.ts';

/** The values that a path selects, in the order of RFC 9535. @throws CommandError beyond a limit. */
export function select(root: JsonNode, segments: readonly Segment[]): Steps<Sequence<JsonNode>> {
  return new Evaluation(root).select(root, segments);
}

/** The child that a name or an index selects. */
export function childOf(node: JsonNode, selector: Selector): JsonNode | undefined {
  if (selector.kind === 'name') return node.member(selector.name);
  return selector.kind === 'index' ? node.element(selector.index) : undefined;
}

/** Undefined is the RFC's "Nothing". */
type Value = Scalar | JsonNode | undefined;

type Operator = Exclude<Comparison, '!='> | RegexOperator;

class Evaluation {
  readonly #root: JsonNode;
  readonly #meter: Meter;
  readonly #codec: Codec<JsonNode>;
  /** A query from `$` has the same result for every value that its filter tests. */
  #absoluteResults: Map<Query, QueryResult> | undefined;

  constructor(root: JsonNode) {
    this.#root = root;
    this.#meter = root.text.meter;
    this.#codec = JsonNode.codecFor(root.text);
  }

  *select(from: JsonNode, segments: readonly Segment[]): Steps<Sequence<JsonNode>> {
    let nodes: Sequence<JsonNode> = [from];
    for (let i = 0; i < segments.length && nodes.length > 0; i++) {
      const found = new CompactList(this.#codec, this.#meter.memory);
      for (const node of nodes) yield* this.#segment(node, segments[i]!, found);
      nodes = found;
    }
    return nodes;
  }

  /** Descends without recursion, since nested filters would multiply the depth of the stack. */
  *#segment(top: JsonNode, { isDescendant, selectors }: Segment, found: CompactList<JsonNode>): Steps<void> {
    const pending: (JsonNode | undefined)[] = [top];
    while (pending.length > 0) {
      const node = pending.pop();
      if (node === undefined) continue;
      if (this.#meter.spend(VALUE_UNITS / 2)) yield;
      if (node !== top) pending.push(node.next());
      if (!node.hasChildren) continue;
      if (isDescendant) pending.push(node.first());
      for (const selector of selectors) {
        if (this.#meter.spend(VALUE_UNITS / 2)) yield;
        if (selector.kind === 'slice') yield* this.#slice(node, selector, found);
        else if (selector.kind === 'wildcard') yield* this.#children(node, undefined, found);
        else if (selector.kind === 'filter') yield* this.#children(node, selector.test, found);
        else add(found, childOf(node, selector));
      }
    }
  }

  *#children(node: JsonNode, test: Test | undefined, found: CompactList<JsonNode>): Steps<void> {
    for (let child = node.first(); child !== undefined; child = child.next()) {
      if (this.#meter.spend(VALUE_UNITS)) yield;
      if (test === undefined || (yield* this.#holds(test, child))) add(found, child);
    }
  }

  /** RFC 9535, section 2.3.4.2. The text is read forwards even for a negative step. */
  *#slice(node: JsonNode, { start, end, step }: Slice, found: CompactList<JsonNode>): Steps<void> {
    if (node.kind !== 'array' || step === 0) return;
    const size = node.size();
    const [min, max] = step > 0 ? [0, size] : [-1, size - 1];
    const clamp = (index: number): number => Math.min(max, Math.max(min, index < 0 ? size + index : index));
    const from = start === undefined ? (step > 0 ? min : max) : clamp(start);
    const to = end === undefined ? (step > 0 ? max : min) : clamp(end);
    const distance = Math.min(size, Math.abs(step));
    const count = Math.ceil((Math.sign(step) * (to - from)) / distance);
    const elements = new CompactList(this.#codec, this.#meter.memory);
    for (let i = 0; i < count; i++) {
      add(
        elements,
        i > 0 ? elements.at(i - 1)!.next(distance) : node.element(step > 0 ? from : from - (count - 1) * distance),
      );
      if (this.#meter.spend(VALUE_UNITS)) yield;
    }
    for (let i = 0; i < count; i++) add(found, elements.at(step > 0 ? i : count - 1 - i));
  }

  *#holds(test: Test, current: JsonNode): Steps<boolean> {
    if (this.#meter.spend(VALUE_UNITS)) yield;
    switch (test.kind) {
      case 'query':
        return (yield* this.#query(test, current)).count > 0;
      case 'not':
        return !(yield* this.#holds(test.test, current));
      case 'and':
        for (const each of test.tests) if (!(yield* this.#holds(each, current))) return false;
        return true;
      case 'or':
        for (const each of test.tests) if (yield* this.#holds(each, current)) return true;
        return false;
      case '!=':
        return !(yield* this.#holdsForAny('==', test.left, test.right, current));
      default:
        return yield* this.#holdsForAny(test.kind, test.left, test.right, current);
    }
  }

  /** The RFC forbids operands with several values. In Redis, any one of them may satisfy the comparison. */
  *#holdsForAny(operator: Operator, left: Operand, right: Operand, current: JsonNode): Steps<boolean> {
    const rightValues = yield* this.#candidates(right, current);
    for (const a of yield* this.#candidates(left, current))
      for (let i = 0; i < rightValues.length; i++) {
        const b = rightValues.at(i);
        if (yield* this.#compare(operator, this.#decoded(a), this.#decoded(b))) return true;
        // The comparison may have found the node's end.
        if (rightValues instanceof CompactList) rightValues.update(i, b);
        if (this.#meter.spend(VALUE_UNITS / 4)) yield;
      }
    return false;
  }

  *#candidates(operand: Operand, current: JsonNode): Steps<Sequence<Value>> {
    if (operand.kind !== 'query') return [yield* this.#value(operand, current)];
    const { count, only } = yield* this.#query(operand, current);
    return count <= 1 ? [only] : yield* this.select(operand.isRelative ? current : this.#root, operand.segments);
  }

  #decoded(candidate: Value): Value {
    if (typeof candidate === 'string') this.#meter.spend(candidate.length);
    return candidate instanceof JsonNode ? candidate.value() : candidate;
  }

  *#compare(operator: Operator, a: Value, b: Value): Steps<boolean> {
    if (operator === '=~' || operator === 'match' || operator === 'search')
      return typeof a === 'string' && typeof b === 'string' && matchesRegex(operator, a, b, this.#meter);
    if (operator === '<') return isLess(a, b);
    if (operator === '>') return isLess(b, a);
    const isEqual = a instanceof JsonNode && b instanceof JsonNode ? yield* areEqual(a, b, isSame) : isSame(a, b);
    if (operator === '<=') return isEqual || isLess(a, b);
    if (operator === '>=') return isEqual || isLess(b, a);
    return isEqual;
  }

  *#value(operand: Operand, current: JsonNode): Steps<Value> {
    switch (operand.kind) {
      case 'literal':
        if (typeof operand.value === 'string') this.#meter.spend(operand.value.length);
        return operand.value;
      case 'query':
        return (yield* this.#query(operand, current)).only?.value();
      case 'value':
        return yield* this.#value(operand.of, current);
      case 'count':
        return (yield* this.#query(operand.of, current)).count;
      case 'length':
        this.#meter.spend(VALUE_UNITS);
        return lengthOf(yield* this.#value(operand.of, current));
    }
  }

  *#query(query: Query, current: JsonNode): Steps<QueryResult> {
    if (query.isRelative) return resultOf(yield* this.select(current, query.segments));
    this.#absoluteResults ??= new Map();
    const result = this.#absoluteResults.get(query) ?? resultOf(yield* this.select(this.#root, query.segments));
    this.#absoluteResults.set(query, result);
    return result;
  }
}

interface QueryResult {
  readonly count: number;
  readonly only: JsonNode | undefined;
}

function resultOf(nodes: Sequence<JsonNode>): QueryResult {
  return { count: nodes.length, only: nodes.length === 1 ? nodes.at(0) : undefined };
}

function add(found: CompactList<JsonNode>, node: JsonNode | undefined): void {
  if (node !== undefined) found.push(node);
  if (found.length > MAX_MATCHES) throw new CommandError(`ERR a JSON path selects at most ${MAX_MATCHES} values`);
}

/** In a filter, `1` equals `1.0`. */
function isSame(a: unknown, b: unknown): boolean {
  return isNumber(a) && isNumber(b) ? a <= b && a >= b : a === b;
}

/** Strings are ordered by code point, as their UTF-8 is. */
function isLess(a: Value, b: Value): boolean {
  if (typeof a === 'string' && typeof b === 'string') return Buffer.compare(Buffer.from(a), Buffer.from(b)) < 0;
  return isNumber(a) && isNumber(b) && a < b;
}

function lengthOf(value: Value): number | undefined {
  if (value instanceof JsonNode) return value.size();
  if (typeof value !== 'string') return undefined;
  let codePoints = 0;
  for (let at = 0; at < value.length; at += value.codePointAt(at)! > 0xffff ? 2 : 1) codePoints++;
  return codePoints;
}
