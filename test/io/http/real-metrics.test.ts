import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { type CoterieNode, startNode } from '../../../src/index.ts';
import { SystemVitals } from '../../../src/io/process/system-vitals.ts';
import { METRICS } from '../../../src/node/metrics/exposition.ts';
import { sendRequests } from '../../../src/tools/redis-client/resp-client.ts';
import { metricOf, seriesIn } from '../../node/metrics/scraped.ts';
import { Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { hasPromtool, promtool } from '../../support/promtool.ts';
import { readFile } from '../../support/read-file.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { DEADLINE_MS, until } from '../../support/until.ts';

const TLS_EXPIRY = 'coterie_tls_expiry_time_seconds';

describe('The metrics of two real nodes with disks, in two regions', () => {
  const folder = temporaryDirectory();
  const nodes: CoterieNode[] = [];
  let texts: readonly string[] = [];
  /** The names of all series that have a value, and the one that needs TLS. */
  const exported = () => new Set([TLS_EXPIRY, ...texts.flatMap(text => text.match(/^\w+/gm)!)]);

  beforeAll(async () => {
    for (const [name, region] of Object.entries({ n1: 'eu', n2: 'us' })) {
      const ports = { port: 0, 'bus-port': 0, 'http-port': 0 };
      const seeds = nodes.length === 0 ? {} : { join: [`127.0.0.1:${nodes[0]!.bus.port}`] };
      const folders = { 'data-dir': join(folder, name), 'archive-dir': join(folder, 'archive') };
      nodes.push(await startNode({ name, region, ...ports, ...seeds, ...folders, 'log-level': 'silent' }));
    }
    const get = ({ http }: CoterieNode, path: string) => fetch(`http://127.0.0.1:${http!.port}${path}`);
    for (const node of nodes) await until('the node is ready', async () => (await get(node, '/readyz')).ok);
    await sendRequests(
      nodes[0]!.client,
      [
        ['SELECT', '3'],
        ['COTERIE', 'SETFEED', 'ä\n"', 'MAXLEN', '9'],
        ['SET', 'k', 'v'],
        ['CLIENT', 'ID'],
        ['NONSENSE'],
      ],
      DEADLINE_MS,
    );
    await until('the strong keyspace has a leader, and the regions know their distance', async () => {
      texts = await Promise.all(nodes.map(async node => (await get(node, '/metrics')).text()));
      return ['raft_lag_entries', 'region_round_trip_seconds', 'feed_length'].every(name =>
        exported().has(`coterie_${name}`),
      );
    });
  });

  afterAll(async () => {
    await Promise.all(nodes.map(node => node.stop()));
    rmSync(folder, { recursive: true });
  });

  it.runIf(hasPromtool)('satisfy promtool', SLOW, () => {
    for (const text of texts) expect(promtool(['check', 'metrics'], text)).toBe('');
  });

  it('have a finite value for each metric, and no series twice', () => {
    const names = METRICS.map(({ name, type }) => `coterie_${name}${type === 'histogram' ? '_count' : ''}`);
    expect(names.filter(name => !exported().has(name))).toEqual([]);
    for (const text of texts) {
      expect([...seriesIn(text)].filter(([, value]) => !Number.isFinite(value))).toEqual([]);
      expect(seriesIn(text).size).toBe(text.match(/^\w/gm)!.length);
    }
  });

  it.each(['deploy/grafana/dashboards/coterie.json', 'deploy/prometheus/alerts.yml'])('include all of %s', file => {
    const named = readFile(file).match(/\bcoterie_\w+/g)!;
    expect(named.filter(name => !exported().has(name))).toEqual([]);
  });
});

it('the expiry of each certificate is a metric', () => {
  const node = new Nodes().add('n1');
  const vitals = new SystemVitals(undefined, () => [{ setting: 'tls-cert-file', expiresMs: 1_900_000_000_000 }]);
  vi.spyOn(node, 'vitals', 'get').mockReturnValue(vitals);
  expect(metricOf(node, 'tls_expiry_time_seconds{setting="tls-cert-file"}')).toBe(1_900_000_000);
});
