import { type Rng, times } from '../rng.ts';
import { MAX_VALUE_BYTES, sizeUpTo } from '../sizes.ts';

/**
 * What a key is used for. Commands get keys of their kind, so most of them take effect. `lex` is a sorted set with equal
 * scores; `mixed` keys get commands of all types.
 */
export const KINDS = [
  'string',
  'counter',
  'hyperloglog',
  'list',
  'hash',
  'set',
  'zset',
  'lex',
  'geo',
  'stream',
  'mixed',
] as const;
export type Kind = (typeof KINDS)[number];

const KEYS_PER_KIND = 3;

/** Work is counted in elements. This many bytes take as long as one. */
export const BYTES_PER_ELEMENT = 256;

/** A key, and the sizes of what is written to it. */
export interface Key {
  readonly name: string;
  readonly kind: Kind;
  /** The length of a string, or of the larger elements of a collection. */
  readonly valueBytes: number;
  /** The length of the longer fields and members. */
  readonly memberBytes: number;
  /** How many different members it gets. */
  readonly cardinality: number;
  /** Whether its values and members are numbers. */
  readonly isNumeric: boolean;
  /** The IDs that XADD has returned. */
  readonly entryIds: string[];
  /** An estimate of the work of its commands so far, in elements. It also bounds the key's size. */
  work: number;
  /** An estimate of the work of reading it whole. */
  weight: number;
}

export interface SizeLimits {
  /** Elements per collection. */
  readonly elements: number;
  /** Length of a string, an element or a member. */
  readonly valueBytes: number;
  /** The most that is appended to a key's name. */
  readonly paddingBytes?: number;
}

/** The keys of one client. No other client touches them, so the order of their commands is known. */
export class KeyPool {
  /** Prefix of every key name. */
  readonly prefix: string;
  /** For each kind the last payload of DUMP. */
  readonly payloads = new Map<Kind, string>();
  readonly #rng: Rng;
  readonly #limits: SizeLimits;
  readonly #keys: Key[];
  #created = 0;

  constructor(prefix: string, rng: Rng, limits: SizeLimits) {
    this.#limits = limits;
    this.prefix = prefix;
    this.#rng = rng;
    this.#keys = KINDS.flatMap(kind => times(KEYS_PER_KIND, () => this.#create(kind)));
  }

  get keys(): readonly Key[] {
    return this.#keys;
  }

  pick(kind: Kind): Key {
    return this.#rng.pick(this.#keys.filter(key => key.kind === kind));
  }

  find(name: string): Key | undefined {
    return this.#keys.find(key => key.name === name);
  }

  /** Retires a key, and replaces it with one that has a new name and new sizes. */
  replace(name: string): void {
    const index = this.#keys.findIndex(key => key.name === name);
    if (index >= 0) this.#keys[index] = this.#create(this.#keys[index]!.kind);
  }

  #create(kind: Kind): Key {
    const rng = this.#rng;
    const tag = rng.chance(0.3) ? `{${rng.pick(['a', 'b'])}}` : '';
    const padding = rng.chance(0.05) ? '\xff'.repeat(sizeUpTo(rng, this.#limits.paddingBytes ?? 20_000)) : '';
    const isNumeric = kind === 'counter' || (kind !== 'string' && rng.chance(0.25));
    const bytesUpTo = (max: number): number => (isNumeric ? 8 : sizeUpTo(rng, Math.min(max, this.#limits.valueBytes)));
    const valueBytes = bytesUpTo(rng.chance(kind === 'string' ? 0.5 : 0.1) ? MAX_VALUE_BYTES : 70_000);
    const memberBytes = bytesUpTo(rng.chance(0.2) ? 70_000 : 100);
    // Commands on the largest collections take a second, in which a node could run thousands of others.
    const maxElements = rng.chance(0.1) ? this.#limits.elements : this.#limits.elements / 64;
    const cardinality = sizeUpTo(rng, Math.min(maxElements, MAX_VALUE_BYTES / (valueBytes + memberBytes)));
    const name = `${this.prefix}${kind}:${this.#created++}${tag}${padding}`;
    const weight = (kind === 'string' ? 1 : cardinality) * (1 + (valueBytes + memberBytes) / BYTES_PER_ELEMENT);
    return { name, kind, valueBytes, memberBytes, cardinality, isNumeric, entryIds: [], work: 0, weight };
  }
}
