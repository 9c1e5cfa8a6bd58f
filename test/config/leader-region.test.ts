import { describe, expect, it } from 'vitest';
import { ConfigError } from '../../src/config/config.ts';
import { parseConfig } from '../../src/config/parse-config.ts';
import { LiveConfig } from '../../src/io/config/live-config.ts';
import { nodeOptionsOf } from '../../src/io/startup/node-options.ts';

const machine = { hostname: 'host-1', addresses: ['10.0.0.9'] };
const log = { info: () => {}, warn: () => {}, error: () => {} };
const address = { host: '127.0.0.1', port: 1 };

/** The leader region of each keyspace. */
function leaderRegions(flags: Readonly<Record<string, string>>, text = ''): readonly (string | undefined)[] {
  const config = parseConfig({ flags, env: {}, file: { name: 'c.yaml', text }, machine });
  if (config instanceof ConfigError) throw new Error(config.problems.join());
  const clients = { plain: address, tls: undefined, sentinel: undefined };
  const { keyspaces } = nodeOptionsOf(new LiveConfig(config, log, undefined), clients, address);
  return keyspaces.map(({ leaderRegion }) => leaderRegion);
}

describe('The leader-region of a node', () => {
  it('applies to its strong keyspaces, also with a preset', () => {
    expect(leaderRegions({ 'leader-region': 'eu' })).toEqual([undefined, undefined, undefined, 'eu']);
    expect(leaderRegions({ 'leader-region': 'eu', preset: 'redis' })).toEqual(['eu']);
  });

  it("yields to a keyspace's own", () => {
    const text = 'keyspaces: [{db: 0, name: a, policy: strong, leader-region: us}, {db: 1, name: b, policy: strong}]';
    expect(leaderRegions({ 'leader-region': 'eu' }, text)).toEqual(['us', 'eu']);
  });
});
