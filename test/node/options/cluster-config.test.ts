import { expect, it } from 'vitest';
import type { SettingEntry } from '../../../src/node/messages/setting-messages.ts';
import { ClusterConfig } from '../../../src/node/options/cluster-config.ts';

/** Nodes that share one map of entries, which outlasts their restarts. */
function clusterOf(preset: string | undefined) {
  const entries = new Map<string, SettingEntry>();
  const running = new Map<string, ClusterConfig>();
  const set = (values: ReadonlyMap<string, string>, done: (unacknowledged: readonly string[]) => void): void => {
    const changed = Array.from(values, ([name, value]) => ({ name, value, atMs: 0, by: 'n1' }));
    for (const entry of changed) entries.set(entry.name, entry);
    for (const node of running.values()) node.adopt(changed, false);
    done([]);
  };
  return function start(name: string, maxmemory = '0') {
    const settings = new Map(Object.entries({ maxmemory, 'maxmemory-policy': 'noeviction', timeout: '0' }));
    const reconfigure = (values: ReadonlyMap<string, string>): undefined => {
      for (const [setting, value] of values) settings.set(setting, value);
    };
    const warnings: unknown[] = [];
    const log = { info() {}, warn: (_: string, fields?: object) => void warnings.push(fields), error() {} };
    const node = new ClusterConfig({ preset, settings }, { set }, reconfigure, log);
    running.set(name, node);
    node.adopt([...entries.values()], true);
    const change = (values: Record<string, string>): void => {
      reconfigure(new Map(Object.entries(values)));
      node.share(Object.keys(values), () => {});
    };
    return { change, warnings, values: () => [...settings.values()].join() };
  };
}

it.each([
  ['redis', '8,allkeys-lru,0'],
  [undefined, '0,allkeys-lru,0'],
])('with the preset %s, a change on one node leaves another with %s', (preset, expected) => {
  const start = clusterOf(preset);
  const [n1, n2] = [start('n1'), start('n2')];
  n1.change({ maxmemory: '8', 'maxmemory-policy': 'allkeys-lru', timeout: '5' });
  expect([n2.values(), n2.warnings]).toEqual([expected, []]);
});

it('a change outlasts restarts and reaches new nodes, which warn if they are configured otherwise', () => {
  const start = clusterOf('redis');
  const n1 = start('n1', '1');
  start('n2', '2');
  n1.change({ maxmemory: '8' });
  const nodes = [n1, start('n2', '9'), start('n3', '8')];
  expect(nodes.map(node => node.values())).toEqual(nodes.map(() => '8,noeviction,0'));
  expect(nodes.map(node => node.warnings)).toEqual([[], [{ setting: 'maxmemory', value: '8', configured: '9' }], []]);
});

it('the settings of search are cluster-wide', () => {
  const settings = new Map([['search-default-dialect', '1']]);
  const log = { info() {}, warn() {}, error() {} };
  const node = new ClusterConfig({ preset: undefined, settings }, { set() {} }, () => undefined, log);
  expect(node.isClusterWide('search-default-dialect')).toBe(true);
});
