import { existsSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { METRICS } from '../../src/node/metrics/exposition.ts';
import { hasPromtool, promtool, promtoolOn } from '../support/promtool.ts';
import { pathOf, readFile } from '../support/read-file.ts';

interface Panel {
  /** The panels of a collapsed row. */
  readonly panels?: readonly Panel[];
  readonly targets?: readonly { readonly expr: string; readonly legendFormat: string }[];
}

interface Service {
  readonly image?: string;
  readonly ports: readonly string[];
  readonly volumes?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

const DASHBOARD = JSON.parse(readFile('deploy/grafana/dashboards/coterie.json'));
const TARGETS = (DASHBOARD.panels as Panel[])
  .flatMap(panel => panel.panels ?? panel)
  .flatMap(({ targets }) => targets ?? []);
const PROMETHEUS = parse(readFile('deploy/prometheus/prometheus.yml'));
const SERVICES: Readonly<Record<string, Service>> = parse(readFile('deploy/compose.monitoring.yaml')).services;

describe('The queries of the dashboard', () => {
  it.runIf(hasPromtool)('are all valid PromQL', () => {
    const rules = TARGETS.map(({ expr }, i) => ({
      record: `query${i}`,
      expr: expr.replaceAll('$__rate_interval', '1m'),
    }));
    expect(rules.length).toBeGreaterThan(30);
    expect(promtoolOn(['check', 'rules'], { groups: [{ name: 'dashboard', rules }] })).toBe('');
  });

  it('are about the cluster that is chosen', () => {
    expect(TARGETS.filter(({ expr }) => /\b(?:coterie_\w+|up)\b(?!\{job="\$job")/.test(expr))).toEqual([]);
  });

  it('group and name their lines by labels that their metrics have', () => {
    for (const { expr, legendFormat } of TARGETS) {
      const own = METRICS.filter(({ name }) => new RegExp(`coterie_${name}(_bucket|_count)?\\{`).test(expr));
      const used = [...`${expr} ${legendFormat}`.matchAll(/by \((.*?)\)|\{\{(.*?)\}\}/g)];
      expect(['instance', 'le', ...own.flatMap(({ labels }) => labels ?? [])], expr).toEqual(
        expect.arrayContaining(used.flatMap(([, by, shown]) => (by ?? shown!).split(', '))),
      );
    }
  });
});

describe('deploy/compose.monitoring.yaml', () => {
  it('publishes ports only to this machine, and names exact versions of the images that it pulls', () => {
    for (const { ports, image } of Object.values(SERVICES)) {
      for (const port of ports) expect(port).toMatch(/^127\.0\.0\.1:\d+:\d+$/);
      if (image !== undefined) expect(image).toMatch(/:v?\d+\.\d+\.\d+$/);
    }
  });

  it('lets Prometheus scrape each node of compose.yaml at its HTTP port', () => {
    const names = Object.keys(parse(readFile('compose.yaml')).services);
    const targets = names.map(name => `${name}:${SERVICES[name]!.environment!['COTERIE_HTTP_PORT']}`);
    expect(PROMETHEUS.scrape_configs[0].static_configs).toEqual([{ targets }]);
  });

  it.runIf(hasPromtool)('gives Prometheus a valid configuration', () => {
    expect(promtool(['check', 'config', '--syntax-only', pathOf('deploy/prometheus/prometheus.yml')])).toBe('');
  });

  it("mounts the file that is Grafana's home", () => {
    const { volumes, environment } = SERVICES['grafana']!;
    const home = environment!['GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH']!;
    const [from, to] = volumes!.map(volume => volume.split(':')).find(([, to]) => home.startsWith(`${to}/`))!;
    expect(existsSync(pathOf(`deploy/${home.replace(to!, from!)}`))).toBe(true);
  });

  it('has intervals that add up to less than 5 s: the next scrape, its timeout, and the next refresh', () => {
    const seconds = (text: string) => Number(/^(\d+)s$/.exec(text)![1]);
    const least = SERVICES['grafana']!.environment!['GF_DASHBOARDS_MIN_REFRESH_INTERVAL']!;
    const refresh = Math.max(seconds(DASHBOARD.refresh), seconds(least));
    expect(2 * seconds(PROMETHEUS.global.scrape_interval) + refresh).toBeLessThan(5);
  });
});
