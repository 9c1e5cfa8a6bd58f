import type { Histogram } from '../../lib/histogram.ts';
import type { Scrape } from './scrape.ts';

/** The value of one time series, and the values of its labels. */
export type Sample<Value> = readonly [value: Value, ...labels: string[]];

interface MetricOf<Type extends string, Value> {
  readonly type: Type;
  /** Without `coterie_`. It ends in its unit; that of a counter ends in `_total`. */
  readonly name: string;
  /** Names of labels. Their values must have a bound: never a key or a client. */
  readonly labels?: readonly string[];
  readonly help: string;
  /** One value without labels, samples with them, or undefined if this node has no such thing. */
  read(from: Scrape): Value | readonly Sample<Value>[] | undefined;
}

/** A metric as Prometheus knows it. True is 1, and false is 0. */
export type Metric = MetricOf<'counter' | 'gauge', number | boolean> | MetricOf<'histogram', Histogram>;
