import { matchesKeyPattern } from '../../commands/syntax/glob.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';
import { fail } from '../errors.ts';
import type { IndexContent } from '../index/index-content.ts';
import type { TermIndex } from '../index/term-index.ts';
import { visitOccurrences } from '../index/text-index.ts';
import type { MemoryAccount } from '../memory-account.ts';
import type { Field } from '../schema/field.ts';
import { STEM_MARK } from '../text/stems.ts';
import { fromUtf8 } from '../text/unicode.ts';
import { wordsOf } from '../text/words.ts';
import { IdCollector, type Ids, positionIn } from './ids.ts';
import type { Matcher } from './matcher.ts';
import type { Scorer } from './scorers.ts';
import type { Pattern } from './syntax.ts';

/** Looking up one posting takes about as long as scanning this many. */
const SCANNED_PER_LOOKUP = 8;

/** A longer payload would make a block of postings take too long. */
const MAX_SHORT_PAYLOAD_BYTES = 512;

/** More terms than this come from a pattern, and so include no stems. */
const MAX_FORMS = 3;

/** An occurrence takes at least 2 bytes in a payload, and up to 20 in an array while that grows. */
const DECODED_PAYLOAD_FACTOR = 10;

const MAX_WILDCARD_STEPS = 10_000_000;

/** Reports the terms that match. Unlike Redis, this does not stop at 200, which would drop results in silence. */
export function* expand(
  index: TermIndex,
  pattern: Pattern,
  pace: Pace,
  skipsStems: boolean,
  add: (id: number) => void,
): Steps<void> {
  if (pace.spend(COST.lookup)) yield;
  if (pattern.kind === 'exact' || pattern.kind === 'word') {
    const id = index.idOf(pattern.text);
    if (id !== undefined) add(id);
    return;
  }
  const { prefix = '', matches } = testOf(pattern, pace);
  for (const [term, id] of index.terms(prefix)) {
    if (!(skipsStems && term.startsWith(STEM_MARK)) && matches(term)) add(id);
    if (pace.spend(COST.lookup + term.length)) yield;
  }
}

function testOf(pattern: Pattern, pace: Pace): { readonly prefix?: string; matches(term: string): boolean } {
  const { kind, text } = pattern;
  if (kind === 'prefix') return { prefix: text, matches: () => true };
  if (kind === 'suffix') return { matches: term => term.endsWith(text) };
  if (kind === 'infix') return { matches: term => term.includes(text) };
  const decoded = fromUtf8(text);
  if (pattern.kind === 'fuzzy') return { matches: term => isWithinEdits(decoded, fromUtf8(term), pattern.edits) };
  const glob = decoded.replace(/\\.|\[/gs, match => (match === '[' ? '\\[' : match));
  return {
    prefix: /^[^*?\\]*/.exec(text)![0],
    matches(term) {
      const budget = { stepsLeft: MAX_WILDCARD_STEPS };
      const isMatch = matchesKeyPattern(fromUtf8(term), glob, budget);
      pace.add(10 * (MAX_WILDCARD_STEPS - budget.stepsLeft));
      return budget.stepsLeft < 0 ? fail('ERR the wildcard pattern takes too long to match') : isMatch;
    },
  };
}

type Visitor = (document: number, payload: Buffer) => void;

/** Scans a term's postings, or looks up those of the candidates if that is faster. */
function visitAmong(
  index: TermIndex,
  term: number,
  among: Ids | undefined,
  wantsPayloads: boolean,
  pace: Pace,
  each: Visitor,
): Steps<void> {
  pace.add(COST.lookup);
  if (among === undefined) return index.visit(term, wantsPayloads, pace, each);
  if (index.countOf(term) < SCANNED_PER_LOOKUP * among.length)
    return index.visit(term, wantsPayloads, pace, (id, payload) => positionIn(among, id) >= 0 && each(id, payload));
  return pace.inBlocks(0, among.length, COST.lookup, (from, to) => {
    for (let i = from; i < to; i++) {
      const payload = index.payloadOf(term, among[i]!);
      if (payload !== undefined) each(among[i]!, payload);
    }
  });
}

/** Like `visitAmong` with payloads. It visits the long ones last, and can pause after each. */
function* visitPayloads(
  index: TermIndex,
  term: number,
  among: Ids | undefined,
  pace: Pace,
  each: Visitor,
): Steps<void> {
  const long: number[] = [];
  yield* visitAmong(index, term, among, true, pace, (id, payload) =>
    payload.length > MAX_SHORT_PAYLOAD_BYTES ? long.push(id) : each(id, payload),
  );
  for (const id of long) {
    each(id, index.payloadOf(term, id)!);
    if (pace.spend(COST.lookup)) yield;
  }
}

/** Matches the documents with any of the terms. */
export function anyTerm(
  { documents, pace }: IndexContent,
  index: TermIndex,
  terms: readonly number[],
  accepts?: (payload: Buffer) => boolean,
): Matcher {
  return {
    estimate: terms.reduce((count, term) => count + index.countOf(term), 0),
    *select(among) {
      const found = new IdCollector(documents.idLimit);
      const add: Visitor = (id, payload) => accepts?.(payload) !== false && found.add(id);
      for (const term of terms)
        yield* accepts
          ? visitPayloads(index, term, among, pace, add)
          : visitAmong(index, term, among, false, pace, add);
      return yield* found.finish(pace);
    },
  };
}

/** Lists those of the terms that a document may have. A prefix often has more terms than a document has words. */
function candidateTerms(content: IndexContent, terms: readonly number[]): (id: number) => readonly number[] {
  const { pace, text } = content;
  let sorted: Uint32Array | undefined;
  return id => {
    if (terms.length <= Math.max(MAX_FORMS, text.lengths.get(id))) return terms;
    sorted ??= new Uint32Array(terms).sort();
    const values = text.fields.flatMap(field => content.valuesOf(id, field) as readonly string[]);
    const found = new Set<number>();
    for (const word of values.values().flatMap(wordsOf)) {
      const term = text.terms.idOf(word);
      if (term !== undefined && positionIn(sorted, term) >= 0) found.add(term);
      pace.add(2 * COST.lookup);
    }
    return [...found];
  };
}

/** Like `anyTerm`, in `TEXT` fields. @param fields undefined for all. */
export function anyWord(
  content: IndexContent,
  terms: readonly number[],
  fields: readonly Field[] | undefined,
  scorer: Scorer | undefined,
  memory: MemoryAccount,
): Matcher {
  const { documents, pace, schema, text } = content;
  const wanted = fields && new Set(fields.map(({ position }) => position));
  const termsIn = candidateTerms(content, terms);
  const isInFields = (payload: Buffer): boolean => {
    let isFound = false;
    pace.add(5 * payload.length);
    visitOccurrences(payload, field => {
      isFound ||= wanted!.has(field);
    });
    return isFound;
  };
  const frequencyIn = (payload: Buffer): number => {
    let frequency = 0;
    pace.add(5 * payload.length);
    visitOccurrences(payload, field => {
      if (wanted?.has(field) !== false) frequency += schema.fields[field]!.weight;
    });
    return schema.flags.has('NOFREQS') ? Math.sign(frequency) : frequency;
  };
  return {
    ...anyTerm(content, text.terms, terms, wanted && isInFields),
    terms,
    positions(id, list) {
      const candidates = termsIn(id);
      pace.add(COST.lookup * candidates.length);
      for (const term of candidates) {
        const payload = text.terms.payloadOf(term, id) ?? NO_BYTES;
        pace.add(20 * payload.length);
        memory.hold(DECODED_PAYLOAD_FACTOR * payload.length);
        visitOccurrences(payload, (field, position) => wanted?.has(field) !== false && list.push(position));
      }
    },
    score:
      scorer &&
      function* (ids, add) {
        for (const term of terms) {
          const idf = scorer.idf(documents.size, text.terms.countOf(term));
          yield* visitPayloads(text.terms, term, ids, pace, (id, payload) =>
            add(id, idf * scorer.tf(frequencyIn(payload), id, content)),
          );
        }
      },
  };
}

/** Whether the Levenshtein distance of two words is at most `max`, which must be small. */
function isWithinEdits(a: string, b: string, max: number): boolean {
  if (Math.abs(a.length - b.length) > max) return false;
  let same = 0;
  while (same < a.length && a[same] === b[same]) same++;
  if (same === a.length || same === b.length) return true;
  if (max === 0) return false;
  const [restOfA, restOfB] = [a.slice(same + 1), b.slice(same + 1)];
  return (
    isWithinEdits(restOfA, restOfB, max - 1) ||
    isWithinEdits(restOfA, b.slice(same), max - 1) ||
    isWithinEdits(a.slice(same), restOfB, max - 1)
  );
}
