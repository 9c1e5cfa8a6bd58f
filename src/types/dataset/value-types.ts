import type { ActorIndex, Actors } from '../../cluster/clocks/actors.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import { MODULE_TYPE_NAMES, type ValueType } from '../../storage/records/value-type.ts';

/** Snapshots store a type as its index in this list. */
const ACTOR_NAMES: readonly (readonly [ValueType, string])[] = [
  ['string', 'log'],
  ['hash', 'log.hash'],
  ['list', 'log.list'],
  ['set', 'log.set'],
  ['zset', 'log.zset'],
  ['stream', 'log.stream'],
  ...MODULE_TYPE_NAMES.map(type => [type, `log.${type}`] as const),
];

const TYPES = ACTOR_NAMES.map(([type]) => type);

/**
 * Encodes a value's type in the actor of its record's dot. A dataset has a single writer, so that field is otherwise
 * unused.
 */
export class ValueTypes {
  readonly #actors: readonly ActorIndex[];

  constructor(actors: Actors) {
    this.#actors = ACTOR_NAMES.map(([, name]) => actors.intern(name));
  }

  actorOf(type: ValueType): ActorIndex {
    return this.#actors[TYPES.indexOf(type)]!;
  }

  typeOf(actor: ActorIndex): ValueType {
    return this.typeAt(this.numberOf(actor));
  }

  /** The type's index in snapshots. */
  numberOf(actor: ActorIndex): number {
    const actors = this.#actors;
    // `indexOf` would be a call for each lookup.
    for (let number = 0; number < actors.length; number++) if (actors[number] === actor) return number;
    return -1;
  }

  typeAt(number: number): ValueType {
    const found = TYPES[number];
    if (found === undefined) throw new MalformedMessageError(`Cannot read a value: its type has the number ${number}`);
    return found;
  }
}
