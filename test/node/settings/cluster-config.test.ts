import { expect, it } from 'vitest';
import { ClusterConfig } from '../../../src/node/settings/cluster-config.ts';
import type { SettingEntry } from '../../../src/node/settings/setting-messages.ts';

const LOG = { info: () => {}, warn: () => {}, error: () => {} };

/** Nodes that share one map of entries, which outlasts their restarts. */
function clusterOf(preset: string | undefined) {
  const entries = new Map<string, SettingEntry>();
  const running = new Map<string, ClusterConfig>();
  const set = (values: ReadonlyMap<string, string>, done: (unacknowledged: readonly string[]) => void): void => {
    for (const [name, value] of values) entries.set(name, { name, value, atMs: 0, by: 'n1' });
    for (const node of running.values()) node.adopt();
    done([]);
  };
  const tick = (): void => {
    for (const node of running.values()) node.publish();
  };
  return function start(name: string, maxmemory = '0') {
    const configuredSettings = new Map(Object.entries({ maxmemory, 'maxmemory-policy': 'noeviction', timeout: '0' }));
    const settings = new Map(configuredSettings);
    const reconfigure = (values: ReadonlyMap<string, string>): undefined => {
      for (const [setting, value] of values) settings.set(setting, value);
    };
    const node = new ClusterConfig({ name, preset, settings, configuredSettings }, { entries, set }, reconfigure, LOG);
    running.set(name, node);
    node.adopt();
    tick();
    const change = (values: Record<string, string>): void => {
      reconfigure(new Map(Object.entries(values)));
      node.share(Object.keys(values), tick);
    };
    return { change, values: () => [...settings.values()].join() };
  };
}

it.each([
  ['redis', '8,allkeys-lru,0'],
  [undefined, '0,allkeys-lru,0'],
])('with the preset %s, a change on one node leaves another with %s', (preset, expected) => {
  const start = clusterOf(preset);
  const [n1, n2] = [start('n1'), start('n2')];
  n1.change({ maxmemory: '8', 'maxmemory-policy': 'allkeys-lru', timeout: '5' });
  expect(n2.values()).toBe(expected);
});

it('a change outlasts restarts and reaches new nodes, until a node restarts with an edited value', () => {
  const start = clusterOf('redis');
  const n1 = start('n1', '1');
  start('n2', '2');
  n1.change({ maxmemory: '8' });
  expect([start('n2', '2').values(), start('n3', '3').values()]).toEqual(['8,noeviction,0', '8,noeviction,0']);
  start('n2', '9');
  expect([n1.values(), start('n3', '3').values()]).toEqual(['9,noeviction,0', '9,noeviction,0']);
});
