/** An element of a `LinkedList`. It is in at most one list at a time. */
export interface Linked<T> {
  previous: T | undefined;
  next: T | undefined;
}

/** An intrusive doubly linked list. Unlike a `Set`, it hashes and allocates nothing as elements come and go. */
export class LinkedList<T extends Linked<T>> {
  first: T | undefined;
  #last: T | undefined;

  /** The element must be in no list. */
  append(element: T): void {
    element.previous = this.#last;
    if (this.#last === undefined) this.first = element;
    else this.#last.next = element;
    this.#last = element;
  }

  /** The element must be in this list. */
  remove(element: T): void {
    const { previous, next } = element;
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    element.previous = element.next = undefined;
  }

  toArray(): T[] {
    const elements: T[] = [];
    for (let element = this.first; element !== undefined; element = element.next) elements.push(element);
    return elements;
  }
}
