import { toUtf8 } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';
import type { OpenChunks } from '../../types/collections/open-chunks.ts';
import type { Sequence } from '../../types/dataset/compact-list.ts';
import { Meter } from '../../types/dataset/meter.ts';
import { select } from '../../types/json/path/select.ts';
import { ChunkedText } from '../../types/json/text/chunked-text.ts';
import { JsonNode } from '../../types/json/text/json-node.ts';
import type { Location } from '../schema/field.ts';

/** A JSON document, for reading. It has its own copy of the text, so the dataset may change between its steps. */
export class StoredJson {
  readonly #root: JsonNode;
  readonly #meter = new Meter();
  readonly #pace: Pace;

  static copyOf({ collection: { encoded } }: OpenChunks, pace: Pace): StoredJson {
    const chunks: Buffer[] = [];
    encoded.visit(0, encoded.size, chunk => chunks.push(Buffer.from(chunk)));
    return new StoredJson(chunks, pace);
  }

  /** @param chunks must not change. */
  constructor(chunks: Buffer[], pace: Pace) {
    this.#root = new JsonNode(new ChunkedText(chunks, this.#meter));
    this.#meter.allow(this.#root.end);
    this.#meter.spendLinear(this.#root.end >> 1);
    this.#pace = pace;
  }

  get bytes(): number {
    return this.#root.end;
  }

  /** @throws CommandError if the path takes too long. */
  *select({ path, fallback }: Location): Steps<Sequence<JsonNode>> {
    const steps = select(this.#root, path!.segments);
    for (;;) {
      const { done, value } = steps.next();
      if (this.#pace.spend(COST.lookup + 2 * this.#meter.endSlice())) yield;
      if (done) return value.length === 0 && fallback ? yield* this.select(fallback) : value;
      while (this.#pace.spend(0)) yield;
    }
  }

  /** The first match as replies show it: a string without its quotes, a Boolean as 1 or 0, and otherwise JSON. */
  *load(location: Location): Steps<string | null | undefined> {
    const [node] = yield* this.select(location);
    if (node?.kind === 'null') return null;
    return node && (node.kind === 'boolean' ? String(Number(node.value())) : textOfNode(node));
  }

  /** Visits the matches other than null, and the elements of an array in its place. @returns whether there are any. */
  *scalars(location: Location, each: (node: JsonNode, isListed: boolean) => void): Steps<boolean> {
    let hasAny = false;
    const nodes = yield* this.select(location);
    for (const node of nodes) {
      if (node.kind === 'null') continue;
      hasAny = true;
      const isArray = node.kind === 'array';
      for (let scalar = isArray ? node.first() : node; scalar; scalar = isArray ? scalar.next() : undefined) {
        if (scalar.kind !== 'null') each(scalar, isArray || nodes.length > 1);
        if (this.#pace.spend(COST.lookup)) yield;
      }
    }
    return hasAny;
  }

  /** Whether there are several matches, of which one is an array. */
  *hasArrayAmongMatches(location: Location): Steps<boolean> {
    const nodes = yield* this.select(location);
    for (const { kind } of nodes) {
      if (kind === 'array') return nodes.length > 1;
      if (this.#pace.spend(COST.lookup)) yield;
    }
    return false;
  }
}

/** The content of a string, and the JSON text of any other value. */
export function textOfNode(node: JsonNode): string {
  const text = node.view().toString('latin1');
  if (node.kind !== 'string') return text;
  return text.includes('\\') ? toUtf8(node.value() as string) : text.slice(1, -1);
}
