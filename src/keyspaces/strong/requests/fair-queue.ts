import { Fifo } from '../../../lib/fifo.ts';
import type { RequestSource } from '../../strong-request.ts';

export interface Queued {
  readonly source: RequestSource;
  readonly bytes: number;
}

/** A source that has queued items, and these in order. */
interface Flow<T> {
  readonly source: RequestSource;
  first: Link<T> | undefined;
  last: Link<T>;
}

interface Link<T> {
  readonly item: T;
  next: Link<T> | undefined;
}

/**
 * A queue in which the sources take turns, one item each. The items of a source keep their order. So a client with a
 * deep pipeline delays another one by a single batch, however much it has sent.
 */
export class FairQueue<T extends Queued> {
  readonly #flows = new Map<RequestSource, Flow<T>>();
  /** The flows in the order of their next turns. */
  #turns = new Fifo<Flow<T>>();
  #length = 0;

  get length(): number {
    return this.#length;
  }

  put(item: T): void {
    const link = { item, next: undefined };
    const flow = this.#flows.get(item.source);
    this.#length++;
    if (flow === undefined) return this.#turns.put(this.#addFlow(link));
    flow.last.next = link;
    flow.last = link;
  }

  #addFlow(link: Link<T>): Flow<T> {
    const flow = { source: link.item.source, first: link, last: link };
    this.#flows.set(flow.source, flow);
    return flow;
  }

  /** Returns items to the front, in the order in which they were taken. Their sources have the next turns. */
  putBack(items: readonly T[]): void {
    for (const item of items.toReversed()) {
      const flow = this.#flows.get(item.source);
      const link = { item, next: flow?.first };
      if (flow === undefined) this.#addFlow(link);
      else flow.first = link;
    }
    this.#length += items.length;
    const order = new Set(items.map(({ source }) => this.#flows.get(source)!));
    for (; !this.#turns.isEmpty; this.#turns.drop()) order.add(this.#turns.peek()!);
    this.#turns = new Fifo();
    for (const flow of order) this.#turns.put(flow);
  }

  /** Removes the next items, within both limits; the first may exceed `maxBytes`. Congested sources miss their turn. */
  take(maxCount: number, maxBytes: number): T[] {
    const taken: T[] = [];
    const skipped: Flow<T>[] = [];
    let bytes = 0;
    for (let flow = this.#turns.peek(); flow !== undefined && taken.length < maxCount; flow = this.#turns.peek()) {
      const { item } = flow.first!;
      if (bytes + item.bytes > maxBytes && taken.length > 0) break;
      this.#turns.drop();
      if (flow.source.isCongested) skipped.push(flow);
      else {
        bytes += item.bytes;
        taken.push(item);
        if (this.#dropFirst(flow)) this.#turns.put(flow);
      }
    }
    for (const flow of skipped) this.#turns.put(flow);
    return taken;
  }

  /** Removes the oldest items of each source, for as long as they match. */
  takeWhile(matches: (item: T) => boolean): T[] {
    const taken: T[] = [];
    for (let left = this.#turns.length; left > 0; left--) {
      const flow = this.#turns.peek()!;
      this.#turns.drop();
      for (; flow.first !== undefined && matches(flow.first.item); this.#dropFirst(flow)) taken.push(flow.first.item);
      if (flow.first !== undefined) this.#turns.put(flow);
    }
    return taken;
  }

  has(source: RequestSource): boolean {
    return this.#flows.has(source);
  }

  /** @returns whether the flow has more items. */
  #dropFirst(flow: Flow<T>): boolean {
    this.#length--;
    flow.first = flow.first!.next;
    if (flow.first === undefined) this.#flows.delete(flow.source);
    return flow.first !== undefined;
  }
}
