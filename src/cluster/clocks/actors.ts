import { assert } from '../../lib/assert.ts';
import { fnv1a } from '../../lib/fnv1a.ts';
import { nodeOfActor } from '../../lib/identifier.ts';

/** A process-local handle for an actor. Never sent, and not ordered by `<`: use `Actors.compare`. */
export type ActorIndex = number;

/**
 * Interns the actors that this process knows, so that a dot is two numbers.
 *
 * An actor is one run of a node: the node's name and 64 random bits that are new at every start
 * (`n1.00c0ffee00c0ffee`). So no dot is ever reused, even if a node has lost its data (invariant 1).
 */
export class Actors {
  readonly #names: string[] = [];
  readonly #indexes = new Map<string, ActorIndex>();
  /** A 32-bit hash of each actor's name, for digests. */
  readonly #words: number[] = [];
  /** The known actors of each node, by its name and by each of them. */
  readonly #byNode = new Map<string, ActorIndex[]>();
  readonly #ofSameNode: (readonly ActorIndex[])[] = [];

  /** Returns the actor's index, and assigns one to an unknown actor. */
  intern(actor: string): ActorIndex {
    const known = this.#indexes.get(actor);
    if (known !== undefined) return known;
    const index = this.#names.length;
    this.#names.push(actor);
    this.#indexes.set(actor, index);
    const word = fnv1a(actor);
    this.#words.push(word);
    const ofNode = this.#byNode.getOrInsert(nodeOfActor(actor), []);
    ofNode.push(index);
    this.#ofSameNode.push(ofNode);
    return index;
  }

  nameOf(index: ActorIndex): string {
    const name = this.#names[index];
    assert(name !== undefined, `Cannot name actor ${index}: only ${this.#names.length} are known`);
    return name;
  }

  /** A dot as text: `<actor>@<stamp>`. */
  dotText({ actor, stamp }: { readonly actor: ActorIndex; readonly stamp: number }): string {
    return `${this.nameOf(actor)}@${stamp}`;
  }

  /** A 32-bit hash of the actor's name, the same on every node. */
  wordOf(index: ActorIndex): number {
    return this.#words[index]!;
  }

  isSameNode(a: ActorIndex, b: ActorIndex): boolean {
    return this.#ofSameNode[a] === this.#ofSameNode[b];
  }

  /** How many actors of this one's node are known, including itself. */
  countOfNode(index: ActorIndex): number {
    return this.#ofSameNode[index]!.length;
  }

  /** Breaks ties between equal timestamps, in the same way on every node. */
  compare(a: ActorIndex, b: ActorIndex): number {
    if (a === b) return 0;
    return this.nameOf(a) < this.nameOf(b) ? -1 : 1;
  }
}
