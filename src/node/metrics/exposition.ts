import { BUCKETS, type Histogram, upperMicrosOf } from '../../lib/histogram.ts';
import type { Node } from '../node.ts';
import { CLIENT_METRICS } from './client-metrics.ts';
import { CLUSTER_METRICS, REGION_METRICS } from './cluster-metrics.ts';
import { FEED_METRICS, KEYSPACE_METRICS } from './keyspace-metrics.ts';
import type { Metric, Sample } from './metric.ts';
import { PROCESS_METRICS } from './process-metrics.ts';
import { REPLICATION_METRICS } from './replication-metrics.ts';
import { Scrape } from './scrape.ts';

// Prometheus's text format, version 0.0.4: https://prometheus.io/docs/instrumenting/exposition_formats/

export const CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

export const METRICS: readonly Metric[] = [
  ...CLIENT_METRICS,
  ...KEYSPACE_METRICS,
  ...FEED_METRICS,
  ...CLUSTER_METRICS,
  ...REPLICATION_METRICS,
  ...REGION_METRICS,
  ...PROCESS_METRICS,
];

/** The size of a chunk in characters: about 400 lines. */
const CHUNK_LENGTH = 32_768;

/** The label `le` of each bucket. */
const BOUNDS = Array.from({ length: BUCKETS }, (_, bucket) => {
  const micros = upperMicrosOf(bucket);
  return `le="${Number.isFinite(micros) ? micros / 1e6 : '+Inf'}"`;
});

/**
 * Renders a node's metrics as text, in chunks. All commands in four keyspaces produce several megabytes, so the caller
 * yields between chunks. Each histogram is a consistent snapshot.
 */
export function* exposition(node: Node): Generator<string, void, void> {
  const scrape = new Scrape(node);
  let chunk = '';
  for (const metric of METRICS) {
    const name = `coterie_${metric.name}`;
    chunk += `# HELP ${name} ${metric.help}\n# TYPE ${name} ${metric.type}\n`;
    for (const [value, ...values] of samplesOf(metric, scrape)) {
      const labels = values.map((text, i) => `${metric.labels![i]}="${escaped(text)}"`);
      chunk += typeof value === 'object' ? histogramLines(name, labels, value) : line(name, labels, Number(value));
      if (chunk.length < CHUNK_LENGTH) continue;
      yield chunk;
      chunk = '';
    }
  }
  yield chunk;
}

function samplesOf(metric: Metric, scrape: Scrape): readonly Sample<number | boolean | Histogram>[] {
  const read = metric.read(scrape);
  if (read === undefined) return [];
  return typeof read === 'object' && 'length' in read ? read : [[read]];
}

function histogramLines(name: string, labels: readonly string[], { counts, sumMs }: Histogram): string {
  const bucketStart = `${name}_bucket{${[...labels, ''].join(',')}`;
  let lines = '';
  let count = 0;
  for (let bucket = 0; bucket < BUCKETS; bucket++) {
    count += counts[bucket]!;
    lines += `${bucketStart}${BOUNDS[bucket]}} ${count}\n`;
  }
  return lines + line(`${name}_sum`, labels, sumMs / 1000) + line(`${name}_count`, labels, count);
}

function line(name: string, labels: readonly string[], value: number): string {
  return labels.length === 0 ? `${name} ${value}\n` : `${name}{${labels.join(',')}} ${value}\n`;
}

/**
 * A script chooses its error code, so a label may contain any character. Control characters would reach terminals, so
 * they are percent-encoded, as is `%` itself to keep values distinct.
 */
function escaped(text: string): string {
  return text.replaceAll(/[\p{Cc}%]/gu, encodeURIComponent).replaceAll(/["\\]/g, '\\$&');
}
