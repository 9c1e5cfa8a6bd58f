import type { Histogram } from '../../lib/histogram.ts';
import type { Scrape, Statistic } from './scrape.ts';

/** The value of one time series, and the values of its labels. */
export type Sample<Value> = readonly [value: Value, ...labels: string[]];

interface MetricOf<Type extends string, Value> {
  readonly type: Type;
  /** Without the prefix `coterie_`. Ends in the unit, or in `_total` for a counter. */
  readonly name: string;
  /** Label names. Their cardinality must be bounded: never an arbitrary key or a client. */
  readonly labels?: readonly string[];
  readonly help: string;
  /** Returns one unlabelled value, labelled samples, or undefined if the metric does not apply to this node. */
  read(from: Scrape): Value | readonly Sample<Value>[] | undefined;
}

/** A Prometheus metric. True is 1, and false is 0. */
export type Metric = MetricOf<'counter' | 'gauge', number | boolean> | MetricOf<'histogram', Histogram>;

/** A metric that exports one statistic of `INFO`. */
export function fromInfo(type: 'counter' | 'gauge', name: string, statistic: Statistic, help: string): Metric {
  return { type, name, help, read: scrape => scrape.statistic(statistic) };
}
