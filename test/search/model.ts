import { SeededRandom } from '../../src/lib/seeded-random.ts';

/** A document of the random tests, which is stored as a hash or as JSON. */
export interface Doc {
  readonly title?: string;
  readonly body?: string;
  readonly tags?: readonly string[];
  /** A string makes the document invalid. */
  readonly n?: number | string | readonly number[];
  readonly place?: string;
  readonly v?: readonly number[];
}

/** A query in dialect 2, and the obvious way to evaluate it. */
export interface Condition {
  readonly text: string;
  matches(doc: Doc): boolean;
}

const STEMS: Readonly<Record<string, string>> = { running: 'run', runs: 'run', cats: 'cat' };
const WORDS = ['run', 'running', 'runs', 'cat', 'cats', 'cart', 'art', 'dog'];
const TAGS = ['red', 'green', 'grey', 'a tag with more than eight bytes', 'a tag with more of them'];
const TYPES = { title: 'TEXT', body: 'TEXT', tags: 'TAG INDEXMISSING', n: 'NUMERIC', place: 'GEO' };

/** The vector of all queries, `PARAMS 2 v AA`. Components are ASCII letters. */
const ORIGIN = 65;

export function createCommand(type: 'HASH' | 'JSON'): string {
  const vector = `VECTOR ${type === 'HASH' ? 'FLAT 6' : 'HNSW 10 EF_RUNTIME 500 EPSILON 1000'} TYPE UINT8 DIM 2 DISTANCE_METRIC L2`;
  const fields = Object.entries({ ...TYPES, v: vector }).map(
    ([name, spec]) => `${type === 'JSON' ? `$.${name} AS ` : ''}${name} ${spec}`,
  );
  return `FT.CREATE ${type} ON ${type} PREFIX 2 a: b: SCHEMA ${fields.join(' ')}`;
}

export function distanceOf({ v }: Doc): number {
  return v === undefined ? Number.POSITIVE_INFINITY : (v[0]! - ORIGIN) ** 2 + (v[1]! - ORIGIN) ** 2;
}

export function hashFieldsOf({ v, ...others }: Doc): string {
  return Object.entries({ ...others, ...(v && { v: String.fromCharCode(...v) }), other: 1 })
    .map(([name, value]) => `${name} "${value}"`)
    .join(' ');
}

export function docOfHash(pairs: readonly string[]): Doc {
  const { tags, n, v, ...texts } = Object.fromEntries(
    pairs.flatMap((name, i) => (i % 2 ? [] : [[name, pairs[i + 1]!]])),
  ) as Record<string, string>;
  return {
    ...texts,
    ...(tags && { tags: tags.split(',') }),
    ...(n && { n: Number.isNaN(Number(n)) ? n : Number(n) }),
    ...(v && { v: [...Buffer.from(v)] }),
  };
}

function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (const letter of a) {
    const next = [row[0]! + 1];
    for (let j = 0; j < b.length; j++)
      next.push(Math.min(next[j]! + 1, row[j + 1]! + 1, row[j]! + Number(letter !== b[j])));
    row = next;
  }
  return row.at(-1)!;
}

export class Dice {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  below(bound: number): number {
    return this.#random.uint32() % bound;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }

  some<T>(items: readonly T[], most: number): T[] {
    return Array.from({ length: 1 + this.below(most) }, () => this.pick(items));
  }

  doc(): Doc {
    const whole: Doc = {
      title: this.some(WORDS, 3).join(' '),
      body: this.some(WORDS, 6).join(' '),
      tags: this.some(TAGS, 3),
      n: this.below(8) > 0 ? this.below(20) / 2 - 3 : this.pick(['none', [this.below(6), this.below(6)]]),
      place: `${this.below(4)},${this.below(4)}`,
      v: [ORIGIN + this.below(26), ORIGIN + this.below(26)],
    };
    return Object.fromEntries(Object.entries(whole).filter(() => this.below(5) > 0));
  }

  condition(depth = 3): Condition {
    if (depth === 0 || this.below(4) === 0) return this.below(2) ? this.#onText() : this.#onValues();
    const [a, b] = [this.condition(depth - 1), this.condition(depth - 1)];
    return this.pick<Condition>([
      { text: `(${a.text} ${b.text})`, matches: doc => a.matches(doc) && b.matches(doc) },
      { text: `(${a.text} | ${b.text})`, matches: doc => a.matches(doc) || b.matches(doc) },
      { text: `(${a.text} ~${b.text})`, matches: a.matches },
      { text: `-${a.text}`, matches: doc => !a.matches(doc) },
    ]);
  }

  #onText(): Condition {
    const [word, other, slop] = [this.pick(WORDS), this.pick(WORDS), this.below(3)];
    const isFormOf = (a: string, b: string): boolean => (STEMS[a] ?? a) === (STEMS[b] ?? b);
    const [text, isAt] = this.pick<[string, (word: string, i: number, words: readonly string[]) => boolean]>([
      [word.toUpperCase(), each => isFormOf(each, word)],
      [`${word}*`, each => each.startsWith(word)],
      [`*${word}`, each => each.endsWith(word)],
      ['*ar*', each => each.includes('ar')],
      [`%${word}%`, each => editDistance(each, word) <= 1],
      [`%%${word}%%`, each => editDistance(each, word) <= 2],
      [`"${word} ${other}"`, (each, i, words) => each === word && words[i + 1] === other],
      [
        `(dog cat)=>{$slop: ${slop}}`,
        (each, i, words) =>
          each === 'dog' && words.some((near, j) => isFormOf(near, 'cat') && Math.abs(i - j) <= slop + 1),
      ],
    ]);
    const field = this.pick(['title', 'body', undefined] as const);
    return {
      text: field === undefined ? text : `@${field}:${text}`,
      // Fields are one word apart: a slop can span them, and a phrase cannot.
      matches: doc =>
        (field === undefined ? `${doc.title ?? ''}  ${doc.body ?? ''}` : (doc[field] ?? '')).split(' ').some(isAt),
    };
  }

  #onValues(): Condition {
    const [tags, min, max, radius] = [this.some(TAGS, 2), this.below(6) - 3, this.below(7), this.below(600)];
    const hasNumber = (test: (n: number) => boolean) => (doc: Doc) => ([doc.n ?? []].flat() as number[]).some(test);
    return this.pick<Condition>([
      { text: `@tags:{${tags.join(' | ')}}`, matches: doc => tags.some(tag => doc.tags?.includes(tag)) },
      { text: '@tags:{GRE*}', matches: doc => doc.tags?.some(tag => tag.startsWith('gre')) === true },
      { text: 'ismissing(@tags)', matches: doc => doc.tags === undefined },
      { text: `@n:[${min} (${max}]`, matches: hasNumber(n => n >= min && n < max) },
      { text: `@n>${min}`, matches: hasNumber(n => n > min) },
      { text: '@place:[1 1 120 km]', matches: ({ place = '' }) => /^(1,[012]|[012],1)$/.test(place) },
      { text: `@v:[VECTOR_RANGE ${radius} $v]`, matches: doc => distanceOf(doc) <= radius },
    ]);
  }
}
