import type { ScorerName } from '../../protocol/redis/search-settings.ts';
import type { IndexContent } from '../index/index-content.ts';

/** How relevant a term makes a document. A document's score is the sum over the query's terms. */
export interface Scorer {
  /** The inverse document frequency of a term that `count` of all `documents` have. */
  idf(documents: number, count: number): number;
  /** The factor for a term's frequency in the document, which is weighted by fields. */
  tf(frequency: number, id: number, content: IndexContent): number;
  /** Whether a query without words counts as one occurrence with an IDF of 1. Otherwise its relevance is 1. */
  readonly scoresAnyQuery: boolean;
  /** Whether only the best of several alternatives counts, and the document's own score does not. */
  readonly isDisMax?: true;
  /** How the coordinator maps scores to the range from 0 to 1. It keeps their order, so shards rank without it. */
  readonly scaling?: 'by the best' | 'tanh';
}

/** The parameters of Okapi BM25. */
const K1 = 1.2;
const B = 0.75;

function averageLength({ text, documents }: IndexContent): number {
  return text.totalLength / documents.size || 1;
}

/** The scorers from before Redis 8. */
function classic(tf: Scorer['tf']): Scorer {
  return { idf: (documents, count) => Math.floor(Math.log2(1 + (documents + 1) / count)), tf, scoresAnyQuery: true };
}

function ratio(part: number, whole: number): number {
  return whole > 0 ? part / whole : 0;
}

const BM25STD: Scorer = {
  idf: (documents, count) => Math.log(1 + (documents - count + 0.5) / (count + 0.5)),
  tf: (frequency, id, content) =>
    (frequency * (K1 + 1)) / (frequency + K1 * (1 - B + (B * content.text.lengths.get(id)) / averageLength(content))),
  scoresAnyQuery: false,
};

/** By Redis's names. `DOCSCORE` ignores the query. */
export const SCORERS: Readonly<Record<ScorerName, Scorer | undefined>> = {
  BM25STD,
  'BM25STD.NORM': { ...BM25STD, scaling: 'by the best' },
  'BM25STD.TANH': { ...BM25STD, scaling: 'tanh' },
  BM25: classic(
    (frequency, _, content) => frequency / (frequency + (Math.fround(K1) * (1 + averageLength(content))) / 2),
  ),
  TFIDF: classic((frequency, id, { text }) => ratio(frequency, text.maxFrequencies.get(id))),
  'TFIDF.DOCNORM': classic((frequency, id, { text }) => ratio(frequency, text.lengths.get(id))),
  DISMAX: { idf: () => 1, tf: frequency => frequency, scoresAnyQuery: false, isDisMax: true },
  DOCSCORE: undefined,
};
