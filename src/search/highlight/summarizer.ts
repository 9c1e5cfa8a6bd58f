import type { Steps } from '../../lib/steps.ts';
import type { Pace } from '../../lib/time-slices.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { TopK } from '../top-k.ts';
import type { Summary, Tags } from './markup.ts';
import type { MatchedText, Word } from './matched-text.ts';
import { TextBuilder } from './text-builder.ts';

/** A run of matches, each at most `MAX_DISTANCE` words after the previous one. */
interface Fragment {
  readonly first: Word;
  last: Word;
  matches: number;
  /** The sum of the weights of its distinct terms. */
  score: number;
}

// As in Redis, which measures the context of a fragment in bytes.
const MAX_DISTANCE = 8;
const BYTES_PER_WORD = 6;

const FRAGMENT_BYTES = 256;

/** Where a summary may be cut: at a blank, or at punctuation other than `_` and `\`. */
const SEPARATOR = /[\t -/:-@[\]^`{-~]/;

/** Shortens a field to its best fragments. The caller gives back the heap that it holds. */
export class Summarizer {
  readonly #summary: Summary;
  readonly #memory: MemoryAccount;
  readonly #pace: Pace;

  constructor(summary: Summary, memory: MemoryAccount, pace: Pace) {
    this.#summary = summary;
    this.#memory = memory;
    this.#pace = pace;
  }

  /** For a field without a match. It ends at a separator, even if all of the text would fit. */
  *beginningOf(text: string): Steps<string> {
    const { fragments, words } = this.#summary;
    const out = new TextBuilder(this.#memory, this.#pace, true);
    yield* out.add(text.slice(0, BYTES_PER_WORD * (fragments * words + 1)));
    const head = out.finish();
    const last = yield* this.#skip(head, Math.max(0, head.length - 1), 0, false);
    return head.slice(0, head[last] === ' ' ? last : last + 1);
  }

  /** @param weights by term. */
  *fragmentsOf(matched: MatchedText, weights: ReadonlyMap<number, number>, tags: Tags = ['', '']): Steps<string> {
    const { text } = matched;
    const out = new TextBuilder(this.#memory, this.#pace, true);
    const fragments = yield* this.#best(matched, weights);
    for (const [i, fragment] of fragments.entries()) {
      const [min, max] = [fragments[i - 1]?.last.end ?? 0, fragments[i + 1]?.first.start ?? text.length - 1];
      const [start, end] = yield* this.#withContext(text, fragment, min, max);
      yield* out.addTagged(text, start, end, matched.matches(fragment.first, fragment.last.ordinal), tags);
      out.addVerbatim(this.#summary.separator);
    }
    return out.finish();
  }

  /** @returns them in the order of the text. */
  *#best(matched: MatchedText, weights: ReadonlyMap<number, number>): Steps<readonly Fragment[]> {
    const byPosition = (a: Fragment, b: Fragment): number => a.first.start - b.first.start;
    const top = new TopK<Fragment>(this.#summary.fragments, (a, b) => b.score - a.score || byPosition(a, b));
    for (const fragment of fragmentsIn(matched, weights)) {
      if (fragment === undefined) yield;
      else if (top.add(fragment) === undefined) this.#memory.hold(FRAGMENT_BYTES);
    }
    const inOrder = new TopK<Fragment>(this.#summary.fragments, byPosition);
    for (const fragment of yield* top.sorted(this.#pace)) {
      inOrder.add(fragment);
      if (this.#pace.spend(200)) yield;
    }
    return yield* inOrder.sorted(this.#pace);
  }

  /** Extends a fragment by whole words, at most to the offsets `min` and `max`. The words between its matches count. */
  *#withContext(text: string, { first, last, matches }: Fragment, min: number, max: number): Steps<[number, number]> {
    const words = this.#summary.words - (last.ordinal - first.ordinal + 1 - matches);
    if (words <= 0) return [first.start, last.end];
    const reach = BYTES_PER_WORD * Math.floor(words / 2);
    const start = yield* this.#nextWord(text, Math.max(min, first.start - reach), first.start);
    if (max < last.end) return [start, last.end];
    return [start, 1 + (yield* this.#nextWord(text, Math.min(max, last.end + reach), last.end))];
  }

  /** Moves towards `limit`, past a word that may have been cut and the separators beside it. */
  *#nextWord(text: string, from: number, limit: number): Steps<number> {
    return yield* this.#skip(text, yield* this.#skip(text, from, limit, false), limit, true);
  }

  *#skip(text: string, from: number, limit: number, skipsSeparators: boolean): Steps<number> {
    let at = from;
    for (; at !== limit && SEPARATOR.test(text[at]!) === skipsSeparators; at += Math.sign(limit - from))
      if (this.#pace.spend(30)) yield;
    return at;
  }
}

/** Undefined marks the end of a step. */
function* fragmentsIn(matched: MatchedText, weights: ReadonlyMap<number, number>): Generator<Fragment | undefined> {
  const terms = new Set<number>();
  let current: Fragment | undefined;
  for (const match of matched.matches()) {
    if (match === undefined) {
      yield;
      continue;
    }
    if (current === undefined || match.ordinal - current.last.ordinal > MAX_DISTANCE) {
      if (current !== undefined) yield current;
      current = { first: match, last: match, matches: 0, score: 0 };
      terms.clear();
    }
    current.last = match;
    current.matches++;
    if (!terms.has(match.term)) current.score += weights.get(match.term)!;
    terms.add(match.term);
  }
  if (current !== undefined) yield current;
}
