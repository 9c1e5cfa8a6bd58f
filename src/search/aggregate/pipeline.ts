import { pausing } from '../../lib/steps.ts';
import { sum } from '../../lib/sum.ts';
import { COST, Pace } from '../../lib/time-slices.ts';
import type { Expression } from '../expression/parse-expression.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { pageOfHits, totalOf, warningsOf } from '../results/merge.ts';
import type { Part } from '../results/part.ts';
import { TopK } from '../top-k.ts';
import {
  compareSortKeys,
  detached,
  heapBytesOf,
  heapBytesOfRow,
  isList,
  isTrue,
  type Row,
  type Value,
} from '../value.ts';
import {
  type AggregateRequest,
  type Arrangement,
  type Grouping,
  SCORE_PROPERTY,
  type Stage,
} from './aggregate-request.ts';
import { bytesWithIdentity, identityOf, type ReducerPorts } from './reducers.ts';

/** A stream of rows. Undefined marks the end of a step. */
type Rows = Generator<Row | undefined, void>;

/** What a sort keeps beside a row and its keys. */
const SORTED_BYTES = 112;

/** Runs the stages of an aggregation, as far as its reader asks for rows. */
export class Pipeline {
  readonly rows: Rows;
  readonly memory: MemoryAccount;
  readonly pace = new Pace();
  /** Redis's count: the documents read so far or the groups, less those that a filter has dropped. */
  total = 0;
  /** Whether `total` includes the rows after a `LIMIT`, once all rows are read. */
  readonly countsAll: boolean;
  readonly warnings: readonly string[];
  /** Undefined without `WITHSORTKEYS`. */
  readonly sortKeyOf: ((row: Row) => Value) | undefined;
  readonly #ports: ReducerPorts;

  constructor(request: AggregateRequest, parts: readonly Part[], ports: ReducerPorts) {
    this.memory = ports.memory;
    this.countsAll = request.countsAll;
    this.warnings = warningsOf(parts);
    const { hasSortKeys, sortedBy } = request;
    if (hasSortKeys) this.sortKeyOf = row => (sortedBy && row.get(sortedBy)) ?? null;
    this.#ports = ports;
    this.rows = request.stages.reduce((rows, stage) => this.#run(stage, rows), this.#documents(request, parts));
  }

  *#documents(request: AggregateRequest, parts: readonly Part[]): Rows {
    const isCounted = this.countsAll || request.limit === 0;
    this.total = isCounted ? totalOf(parts) : Math.min(totalOf(parts), request.offset);
    for (const hit of pageOfHits(request, parts, this.memory, this.pace)) {
      if (hit !== undefined && !isCounted) this.total++;
      if (request.hasScores) hit?.row.set(SCORE_PROPERTY, hit.score);
      yield hit?.row;
    }
  }

  #run(stage: Stage, rows: Rows): Rows {
    if (stage.kind === 'group') return this.#grouped(stage, rows);
    if (stage.kind !== 'arrange') return this.#evaluated(stage.expression, 'as' in stage ? stage.as : undefined, rows);
    return this.#limited(stage, stage.keys.length > 0 ? this.#sorted(stage, rows) : rows);
  }

  /** @param as undefined for a filter. */
  *#evaluated({ evaluate, text }: Expression, as: string | undefined, rows: Rows): Rows {
    for (const row of rows) {
      if (row === undefined || this.pace.spend(20 * text.length + heapBytesOfRow(row))) yield;
      if (row === undefined) continue;
      const value = evaluate(row);
      if (as === undefined && !isTrue(value)) {
        this.total = Math.max(0, this.total - 1);
        continue;
      }
      this.memory.hold(heapBytesOf(value));
      yield as === undefined ? row : row.set(as, detached(value));
      this.memory.hold(-heapBytesOf(value));
    }
  }

  *#grouped({ by, reducers }: Grouping, rows: Rows): Rows {
    const groups = new Map<unknown, number>();
    const keys: (readonly Value[])[] = [];
    const states = reducers.map(({ begin }) => begin(this.#ports));
    const stateBytes = sum(states.map(({ groupBytes }) => groupBytes));
    for (const row of rows) {
      if (row === undefined) yield;
      else
        for (const values of combinations(by.map(name => row.get(name) ?? null))) {
          const group = groups.getOrInsertComputed(identityOf(by.length === 1 ? values[0]! : values), () => {
            this.memory.hold(bytesWithIdentity(values) + stateBytes);
            return keys.push(values) - 1;
          });
          for (const state of states) state.add(group, row);
          if (this.pace.spend(COST.lookup + 100 * (by.length + states.length))) yield;
        }
    }
    this.total = groups.size;
    for (const [group, values] of keys.entries()) {
      const row: Row = new Map(by.map((name, i) => [name, values[i]!]));
      for (const [i, { as }] of reducers.entries()) {
        row.set(as, states[i]!.result(group, this.pace));
        if (this.pace.spend(0)) yield;
      }
      yield row;
      if (this.pace.spend(2 * heapBytesOfRow(row))) yield;
    }
  }

  *#sorted({ keys, offset, limit }: Arrangement, rows: Rows): Rows {
    const top = new TopK<{ readonly row: Row; readonly values: readonly Value[]; readonly order: number }>(
      offset + limit,
      (a, b) => {
        let order = 0;
        for (let i = 0; i < keys.length && order === 0; i++)
          order = compareSortKeys(a.values[i]!, b.values[i]!, keys[i]!.isDescending);
        return order || (keys.at(-1)!.isDescending ? b.order - a.order : a.order - b.order);
      },
    );
    let order = 0;
    for (const row of rows) {
      if (row === undefined || this.pace.spend(COST.lookup * keys.length)) yield;
      if (row === undefined) continue;
      const dropped = top.add({ row, values: keys.map(({ name }) => row.get(name) ?? null), order: order++ })?.row;
      if (dropped !== row)
        this.memory.hold(heapBytesOfRow(row) + (dropped ? -heapBytesOfRow(dropped) : SORTED_BYTES + 8 * keys.length));
    }
    // Later steps add properties, which the sorted rows must not keep.
    for (const { row } of yield* pausing(top.sorted(this.pace))) yield new Map(row);
  }

  /** With a limit of 0, it reads all rows for their count. */
  *#limited({ offset, limit }: Arrangement, rows: Rows): Rows {
    let position = 0;
    for (const row of rows) {
      if (row === undefined) yield;
      else if (position++ >= offset && position <= offset + limit) yield row;
      if (limit > 0 && !this.countsAll && position === offset + limit) return;
    }
  }
}

/** A row with a list belongs to the group of each element. */
function* combinations(values: readonly Value[]): Generator<readonly Value[], void> {
  const at = values.findIndex(isList);
  if (at < 0) return yield values;
  const list = values[at] as readonly Value[];
  for (const element of list.length > 0 ? list : [null]) yield* combinations(values.with(at, element));
}
