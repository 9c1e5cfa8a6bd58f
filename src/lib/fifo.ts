/** Removed elements are cut off the array once there are this many, and they are at least half of it. */
const MAX_TAKEN = 1_024;

/** A first-in, first-out queue. `drop` takes constant time on average. */
export class Fifo<T> {
  readonly #items: (T | undefined)[] = [];
  #first = 0;
  /** Most queues are empty, and are asked often. This spares them a cache miss on the array. */
  #length = 0;

  get isEmpty(): boolean {
    return this.#length === 0;
  }

  get length(): number {
    return this.#length;
  }

  put(item: T): void {
    this.#items.push(item);
    this.#length++;
  }

  /** The oldest element, or undefined if the queue is empty. */
  peek(): T | undefined {
    return this.#length === 0 ? undefined : this.#items[this.#first];
  }

  /** Removes the oldest element. The queue must not be empty. */
  drop(): void {
    this.#length--;
    // `length = 0` would free the array's memory, which the next element needs again.
    if (this.#items.length === 1) return void this.#items.pop();
    // It may be large, and its owner no longer counts its memory.
    this.#items[this.#first++] = undefined;
    if (this.#first === this.#items.length) {
      this.#items.length = 0;
      this.#first = 0;
    } else if (this.#first >= MAX_TAKEN && this.#first * 2 >= this.#items.length) {
      this.#items.splice(0, this.#first);
      this.#first = 0;
    }
  }
}
