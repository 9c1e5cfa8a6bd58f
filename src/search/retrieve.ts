import type { Steps } from '../lib/steps.ts';
import { COST, type Pace } from '../lib/time-slices.ts';
import { ContentLoader } from './documents/content.ts';
import type { DocumentSnapshot } from './documents/document-snapshot.ts';
import { unsupported } from './errors.ts';
import { Highlighter } from './highlight/highlighter.ts';
import type { IndexContent } from './index/index-content.ts';
import type { DefinedIndex } from './index/index-set.ts';
import type { MemoryAccount } from './memory-account.ts';
import { Evaluation, type Matches } from './query/evaluation.ts';
import { type Retrieval, unknownProperty } from './query/options.ts';
import { BY_DISTANCE, hitToValue, orderOf, type Rank } from './results/hit.ts';
import { PartWriter } from './results/part.ts';
import { bestScoreOf, needsBestScore } from './results/score-scaling.ts';
import { foldsCase } from './schema/field.ts';
import { foldCase } from './text/unicode.ts';
import { TopK } from './top-k.ts';
import { heapBytesOf, type Row, type Value } from './value.ts';

/** An aggregation of more rows gets them in no particular order, which saves sorting them. */
const MAX_ORDERED_ROWS = 100_000;
const CANDIDATE_BYTES = 128;

/** An index and its documents, at the same point in time. */
export interface IndexView extends DefinedIndex {
  readonly snapshot: DocumentSnapshot;
}

interface Candidate extends Rank {
  readonly id: number;
}

/**
 * Runs a query on one replica. Its index must not change between the steps.
 *
 * @param isVisible undefined if this shard answers for all slots.
 * @returns the chunks of its part of the result.
 */
export function* retrieve(
  { index, fingerprint, snapshot }: IndexView,
  request: Retrieval,
  isVisible: ((id: number) => boolean) | undefined,
  memory: MemoryAccount,
): Steps<readonly Buffer[]> {
  const { content, schema } = index;
  const { documents, pace } = content;
  const evaluation = new Evaluation(content, request.options, isVisible, memory);
  const { distances } = evaluation;
  const knn = evaluation.knn && { k: evaluation.knn.k, as: evaluation.knn.as };
  const isByScore = request.isRanked && request.sortBy === undefined && knn === undefined;
  const matches = yield* evaluation.run(request.limit > 0 && (isByScore || request.hasScores));
  const total = matches.ids.length;
  const projection = request.project(schema, [...distances.keys()]);
  const loader = new ContentLoader(snapshot, schema, projection, index.dataset.context.logVersion, memory, pace);
  const highlighter = request.markup && new Highlighter(request.markup, projection, content, matches.matcher, memory);
  const candidateAt = ranker(content, evaluation, matches, request);

  // Which of these neighbours are among the nearest of all shards is not known yet, so no other order can drop any.
  const order = orderOf(request, knn);
  const needsBest = needsBestScore(request);
  const needsAll = knn !== undefined && (order !== BY_DISTANCE || needsBest);
  const end = request.limit === 0 ? 0 : Math.min(total, needsAll ? total : request.offset + request.limit);
  const skipped = isVisible === undefined && !needsAll ? request.offset : 0;
  const isUnordered = knn === undefined && request.limit === Number.POSITIVE_INFINITY && total > MAX_ORDERED_ROWS;
  const top = new TopK<Candidate>(end, needsAll ? BY_DISTANCE : order);
  const sorted = isUnordered || end === 0 ? undefined : yield* selectTop(top, total, candidateAt, memory, pace);

  const bestScore = needsBest ? yield* bestScoreOf(total, candidateAt, pace) : undefined;
  const { warning } = evaluation;
  const metric = request.metricIn?.(schema);
  const part = new PartWriter(
    { fingerprint, progress: 1, total, skipped, knn, bestScore, metric, warning },
    memory,
    pace,
  );
  const computed: Row = new Map();
  for (let i = skipped; i < end; i++) {
    const candidate = sorted?.[i] ?? candidateAt(i);
    const key = documents.keyOf(candidate.id);
    for (const [name, byId] of distances)
      if (byId.has(candidate.id)) computed.set(name, byId.get(candidate.id)!);
      else computed.delete(name);
    const row = yield* loader.load(key, computed);
    if (highlighter !== undefined) yield* highlighter.apply(candidate.id, row);
    if (part.add(hitToValue(key, candidate, row))) yield;
  }
  return part.finish();
}

function ranker(
  content: IndexContent,
  { distances, knn }: Evaluation,
  { ids, relevance }: Matches,
  { sortBy, options }: Retrieval,
): (position: number) => Candidate {
  const { versions, scores } = content.documents;
  const nearest = knn && distances.get(knn.as);
  const sortKeyOf = sortBy && sortKeyReader(content, sortBy.name, distances.get(sortBy.name));
  return position => {
    const id = ids[position]!;
    return {
      id,
      version: versions.get(id),
      score: (options.scorer?.isDisMax ? 1 : scores.get(id)) * (relevance?.[position] ?? 1),
      distance: nearest?.get(id) ?? 0,
      sortKey: sortKeyOf?.(id) ?? null,
    };
  };
}

function sortKeyReader(
  content: IndexContent,
  name: string,
  distances: ReadonlyMap<number, number> | undefined,
): (id: number) => Value | undefined {
  if (distances !== undefined) return id => distances.get(id);
  if (name === '__key' && content.schema.field(name) === undefined)
    return id => {
      content.pace.add(COST.lookup);
      return content.documents.keyOf(id);
    };
  const field = content.schema.field(name) ?? unknownProperty(name);
  if (field.type === 'VECTOR') unsupported('SORTBY with a VECTOR field');
  const column = content.columns.get(field);
  const ignoresCase = foldsCase(field);
  return id => {
    const only = column?.get(id) ?? Number.NaN;
    const first = Number.isNaN(only) ? content.valuesOf(id, field)[0] : only;
    return ignoresCase && typeof first === 'string' ? foldCase(first) : first;
  };
}

function* selectTop(
  top: TopK<Candidate>,
  count: number,
  candidateAt: (position: number) => Candidate,
  memory: MemoryAccount,
  pace: Pace,
): Steps<readonly Candidate[]> {
  for (let i = 0; i < count; i++) {
    const candidate = candidateAt(i);
    const dropped = top.add(candidate);
    if (dropped !== candidate)
      memory.hold(heapBytesOf(candidate.sortKey) + (dropped ? -heapBytesOf(dropped.sortKey) : CANDIDATE_BYTES));
    if (pace.spend(dropped === candidate ? 40 : 200)) yield;
  }
  return yield* top.sorted(pace);
}
