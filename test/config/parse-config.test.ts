import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { type Config, ConfigError } from '../../src/config/config.ts';
import { type ConfigSources, parseConfig } from '../../src/config/parse-config.ts';
import { configSchema } from '../../src/config/schema.ts';
import { DEFAULT_SEARCH_SETTINGS } from '../../src/protocol/redis/search-settings.ts';
import { SLOW } from '../support/long.ts';

const machine = { hostname: 'host-1', addresses: ['10.0.0.9'] };

type Given = Partial<Pick<ConfigSources, 'flags' | 'env' | 'machine'>> & { readonly file?: string };

function parse(given: Given): Config | ConfigError {
  const file = given.file === undefined ? undefined : { name: 'c.yaml', text: given.file };
  return parseConfig({ flags: given.flags ?? {}, env: given.env ?? {}, file, machine: given.machine ?? machine });
}

function accept(given: Given): Config {
  const config = parse(given);
  if (config instanceof ConfigError) throw new Error(config.problems.join('\n'));
  return config;
}

function refuse(given: Given): readonly string[] {
  const config = parse(given);
  if (!(config instanceof ConfigError)) throw new Error('this configuration was accepted');
  return config.problems;
}

describe('defaults', () => {
  it('a node without settings listens on the loopback interface and bootstraps a cluster alone', () => {
    expect(accept({})).toEqual({
      ...DEFAULT_SEARCH_SETTINGS,
      preset: 'none',
      shards: 1,
      reads: 'confirmed',
      unixsocketperm: '0',
      'protected-mode': false,
      timeout: 0,
      'tcp-keepalive': 300,
      'cluster-enabled': true,
      'cluster-view': 'whole',
      'cluster-preferred-endpoint-type': 'ip',
      replicaPorts: [],
      'sentinel-master-name': 'mymaster',
      'cut-off-timeout': 3_000,
      name: 'host-1',
      region: 'default',
      zone: 'default',
      weight: 1,
      bind: '127.0.0.1',
      port: 6379,
      busBind: '127.0.0.1',
      busPort: 16_379,
      announceHost: '127.0.0.1',
      announcePort: 6379,
      announceBusHost: '127.0.0.1',
      announceBusPort: 16_379,
      join: [],
      expectNodes: 1,
      replace: undefined,
      'leave-on-shutdown': false,
      'leave-timeout': 600_000,
      clusterSecret: '',
      hasClusterSecret: false,
      password: '',
      maxclients: 10_000,
      'auth-timeout': 10_000,
      'request-timeout': 500,
      'redelivery-window': 0,
      'replace-voter-after': 300_000,
      'script-step-limit': 20000,
      'compile-scripts': true,
      'cluster-secret-optional': false,
      'session-timeout': 1000,
      databases: 16,
      'default-keyspace': 0,
      notifyKeyspaceEvents: '',
      routing: 'any',
      'tls-auth-clients': 'yes',
      'tls-http': false,
      'tls-protocols': 'TLSv1.2 TLSv1.3',
      'conflict-journal-bytes': 16 << 20,
      'proto-max-bulk-len': 536_870_912,
      'output-buffer-limit': 67_108_864,
      'query-buffer-limit': 1_073_741_824,
      'pending-limit': 1024,
      maxmemory: 0,
      'maxmemory-policy': 'noeviction',
      'maxmemory-total': 0,
      'memory-limit': 0,
      'bus-queue-limit': 67_108_864,
      'bus-queue-high-water': 8_388_608,
      'bus-queue-low-water': 2_097_152,
      'bus-stall-timeout': 10_000,
      'shutdown-timeout': 10_000,
      'data-dir': undefined,
      'flush-interval': 1_000,
      'disk-queue-limit': 64 << 20,
      salvage: false,
      'backup-dir': undefined,
      'archive-dir': undefined,
      'archive-retention': 604_800_000,
      'archive-max-size': undefined,
      'archive-interval': 1000,
      'hint-max-bytes': 64 << 20,
      'hint-max-age': 10_800_000,
      'hint-replay-rate': 2000,
      'fault-commands': false,
      'max-clock-drift': 2_000,
      conflictJournalBytes: 16 * 1024 * 1024,
      'anti-entropy-interval': 10_000,
      'repair-rate': 64 * 1024 * 1024,
      'transfer-rate': 16 * 1024 * 1024,
      'tombstone-collection-interval': 10_000,
      'tombstone-horizon': 3_600_000,
      'log-level': 'info',
      'log-format': 'auto',
      keyspaces: [
        {
          db: 0,
          lastDb: 0,
          name: 'eventual',
          policy: 'eventual',
          replicas: 3,
          read: 'local-one',
          write: 'local-one',
          session: true,
          sloppy: false,
          readRepair: 'async',
          coordinator: 'first',
          durability: 'none',
          ttlMs: 0,
          maxMemoryBytes: 0,
        },
        {
          db: 1,
          lastDb: 1,
          name: 'quorum',
          policy: 'quorum',
          replicas: 3,
          read: 'quorum',
          write: 'quorum',
          session: true,
          sloppy: false,
          readRepair: 'blocking',
          coordinator: 'first',
          durability: 'none',
          ttlMs: 0,
          maxMemoryBytes: 0,
        },
        {
          db: 2,
          lastDb: 2,
          name: 'mirror',
          policy: 'mirror',
          replicas: 'all',
          read: 'one',
          write: 'one',
          session: true,
          sloppy: false,
          readRepair: 'async',
          coordinator: 'any',
          durability: 'none',
          ttlMs: 0,
          maxMemoryBytes: 0,
        },
        {
          db: 3,
          lastDb: 15,
          name: 'strong',
          policy: 'strong',
          replicas: 3,
          read: 'quorum',
          write: 'quorum',
          session: true,
          sloppy: false,
          readRepair: 'async',
          coordinator: 'any',
          durability: 'none',
          ttlMs: 0,
          maxMemoryBytes: 0,
        },
      ],
    });
  });

  it('the bus has the address of the client port, and its number plus 10000', () => {
    expect(accept({ flags: { port: '7001', bind: '10.1.2.3' } })).toMatchObject({
      busPort: 17_001,
      busBind: '10.1.2.3',
      announceBusHost: '10.1.2.3',
      announceBusPort: 17_001,
    });
  });

  it('port 0 means any free port, also for the bus', () => {
    expect(accept({ flags: { port: '0' } })).toMatchObject({
      port: 0,
      busPort: 0,
      announcePort: 0,
      announceBusPort: 0,
    });
  });

  it('a node that listens on all interfaces announces an address that others can reach', () => {
    expect(accept({ flags: { bind: '0.0.0.0' } })).toMatchObject({
      announceHost: '10.0.0.9',
      announceBusHost: '10.0.0.9',
    });
    expect(accept({ flags: { bind: '::' }, machine: { hostname: 'h', addresses: [] } }).announceHost).toBe('127.0.0.1');
  });

  it('the bus is announced at the same host as the client port, unless it has one of its own', () => {
    const flags = { bind: '0.0.0.0', 'announce-host': 'n1' };
    expect(accept({ flags }).announceBusHost).toBe('n1');
    expect(accept({ flags: { ...flags, 'announce-bus-host': 'n1.internal' } })).toMatchObject({
      announceHost: 'n1',
      announceBusHost: 'n1.internal',
    });
  });
});

describe('precedence', () => {
  it('a flag overrides the environment, which overrides the file, which overrides the default', () => {
    const file = 'port: 1\nzone: file\nname: file\n';
    const env = { COTERIE_PORT: '2', COTERIE_ZONE: 'env' };
    expect(accept({ flags: { port: '3' }, env, file })).toMatchObject({
      port: 3,
      zone: 'env',
      name: 'file',
      weight: 1,
    });
  });

  it('every setting can have the same value from each of the three sources', () => {
    const values = {
      name: 'a',
      weight: '2.5',
      port: '7001',
      join: '10.0.0.1:1,10.0.0.2:2',
      'expect-nodes': '3',
      'request-timeout': '2s',
      maxmemory: '1gb',
      'log-level': 'warn',
    };
    const env = Object.fromEntries(
      Object.entries(values).map(([name, value]) => [`COTERIE_${name.toUpperCase().replaceAll('-', '_')}`, value]),
    );
    const byFlags = accept({ flags: values });
    expect(accept({ env })).toEqual(byFlags);
    expect(accept({ file: stringify(values) })).toEqual(byFlags);
    expect(byFlags).toMatchObject({ weight: 2.5, 'request-timeout': 2000, maxmemory: 1024 ** 3, expectNodes: 3 });
  });

  it('equals a lookup that tries the sources in turn', SLOW, async () => {
    const names = ['port', 'maxclients', 'pending-limit', 'zone'] as const;
    const source = fc.dictionary(fc.constantFrom(...names), fc.integer({ min: 1, max: 9999 }).map(String));
    await fc.assert(
      fc.property(source, source, source, (flags, variables, file) => {
        const env = Object.fromEntries(
          Object.entries(variables).map(([name, value]) => [`COTERIE_${name.toUpperCase().replace('-', '_')}`, value]),
        );
        const config = accept({ flags, env, file: stringify(file) });
        const expected = (name: (typeof names)[number], usual: string) => {
          return flags[name] ?? variables[name] ?? file[name] ?? usual;
        };
        expect(String(config.port)).toBe(expected('port', '6379'));
        expect(String(config.maxclients)).toBe(expected('maxclients', '10000'));
        expect(String(config['pending-limit'])).toBe(expected('pending-limit', '1024'));
        expect(config.zone).toBe(expected('zone', 'default'));
      }),
    );
  });

  it('an empty variable counts as unset', () => {
    expect(accept({ env: { COTERIE_PASSWORD: '', COTERIE_PORT: '' } })).toMatchObject({ password: '', port: 6379 });
  });

  it('variables that Kubernetes and Docker set for a service called coterie are ignored', () => {
    const env = {
      COTERIE_PORT: 'tcp://10.0.0.1:6379',
      COTERIE_SERVICE_HOST: '10.0.0.1',
      COTERIE_SERVICE_PORT_REDIS: '6379',
      COTERIE_PORT_6379_TCP: 'tcp://10.0.0.1:6379',
      COTERIE_PORT_6379_TCP_ADDR: '10.0.0.1',
      COTERIE_BUS_PORT: 'tcp://10.0.0.2:16379',
    };
    expect(accept({ env })).toEqual(accept({}));
  });

  it('an empty file sets nothing', () => {
    for (const file of ['', '\n', '# nothing\n', '---\n', '~']) expect(accept({ file })).toEqual(accept({}));
  });
});

describe('an invalid key or value', () => {
  it('is reported in one line with its location, its value and the allowed values', () => {
    expect(refuse({ flags: { weight: '64.1' } })).toHaveLength(1);
    expect(accept({ flags: { weight: '64' } }).weight).toBe(64);
    expect(refuse({ flags: { port: '70000' } })).toEqual([
      '--port: "70000" is not allowed; expected a port from 0 to 65535, or none',
    ]);
    expect(refuse({ env: { COTERIE_LOG_LEVEL: 'loud' } })).toEqual([
      'COTERIE_LOG_LEVEL: "loud" is not allowed; expected info, warn, error or silent',
    ]);
    expect(refuse({ file: '# my node\nname: n1\nmaxclients: many\n' })).toEqual([
      'c.yaml:3: maxclients: "many" is not allowed; expected a whole number from 1 to 1000000',
    ]);
  });

  it('is reported with the nearest key', () => {
    expect(refuse({ file: 'name: n1\nbusport: 1\n' })).toEqual([
      'c.yaml:2: busport: no such setting; did you mean bus-port?',
    ]);
    expect(refuse({ env: { COTERIE_PASWORD: 'x' } })).toEqual([
      'COTERIE_PASWORD: no such setting; did you mean COTERIE_PASSWORD?',
    ]);
    expect(refuse({ file: 'appendonly: yes' })).toEqual([
      'c.yaml:1: appendonly: no such setting; --help lists all settings',
    ]);
  });

  it('is reported inside a keyspace with its path and line', () => {
    const file = 'keyspaces:\n  - db: 0\n    name: a\n    policy: eventual\n    raed: one\n    write: five\n';
    expect(refuse({ file })).toEqual([
      'c.yaml:6: keyspaces[0].write: "five" is not allowed; expected a whole number from 1 to 7, or one, quorum, all, local-one or local-quorum',
      'c.yaml:5: keyspaces[0].raed: no such setting; did you mean read?',
    ]);
  });

  it('is reported if a required key is missing', () => {
    expect(refuse({ file: 'keyspaces:\n  - name: a\n    policy: eventual\n' })).toEqual([
      'c.yaml:2: keyspaces[0].db: is missing; expected a number from 0 to 15, or a range such as 3-15',
    ]);
  });

  it.each([
    ['keyspaces: 3', 'c.yaml:1: keyspaces: 3 is not allowed; expected a list'],
    ['keyspaces: []', 'c.yaml:1: keyspaces: a list is not allowed; expected at least 1 entry'],
    ['port: [1]', 'c.yaml:1: port: a list is not allowed; expected a port from 0 to 65535, or none'],
    ['port: {a: 1}', 'c.yaml:1: port: a map is not allowed; expected a port from 0 to 65535, or none'],
    ['port:', 'c.yaml:1: port: an empty value is not allowed; expected a port from 0 to 65535, or none'],
    ['auth-timeout: 500', 'c.yaml:1: auth-timeout: 500 is not allowed; expected a duration from 1s to 10m'],
    [
      'name: 007',
      'c.yaml:1: name: 7 is not allowed; expected 1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or digit',
    ],
    ['__proto__: 1', 'c.yaml:1: __proto__: no such setting; --help lists all settings'],
    ['- port', 'c.yaml:1: expected settings such as port: 6379'],
    ['a: 1\nport: 1\nport: 2', 'c.yaml:3: not valid YAML: duplicate key'],
    ['name: n1\nport: [1', 'c.yaml:2: not valid YAML: bad indent'],
    ['name: *nobody', 'c.yaml:1: not valid YAML: an undefined alias, or too many aliases'],
  ])('%j is refused', (file, problem) => {
    expect(refuse({ file })).toEqual([problem]);
  });

  it('is reported together with all others', () => {
    expect(refuse({ flags: { port: 'x' }, env: { COTERIE_WEIGHT: 'y' }, file: 'zone: "#"' })).toHaveLength(3);
  });

  it('is ignored if a source with precedence sets a valid one', () => {
    expect(accept({ flags: { port: '1' }, file: 'port: x' }).port).toBe(1);
  });

  it('is reported in a short line, however long it is', () => {
    expect(refuse({ flags: { port: '9'.repeat(5000) } })[0]!.length).toBeLessThan(150);
  });
});

describe('secrets', () => {
  it('never appear in a message', () => {
    const files = [
      'password: [hunter2]',
      'password: {a: hunter2}',
      'cluster-secret:\n  - hunter2',
      'pasword: hunter2',
      'password: "hunter2',
      'password: hunter2\n port: 1',
      'password: hunter2: x',
      '&a password: *hunter2',
      `password: ${'hunter2'.repeat(100)}`,
    ];
    for (const file of files) expect(refuse({ file }).join('\n'), file).not.toContain('hunter2');
    expect(refuse({ env: { COTERIE_PASSWRD: 'hunter2' } }).join('\n')).not.toContain('hunter2');
  });

  it('need quotes in the file if they are all digits, because YAML would remove leading zeros', () => {
    expect(refuse({ file: 'password: 0123' })).toEqual([
      'c.yaml:1: password: this value (not shown) is not allowed; expected 1 to 512 characters, quoted if they are all digits',
    ]);
    expect(accept({ file: 'password: "0123"' }).password).toBe('0123');
    expect(accept({ env: { COTERIE_PASSWORD: '0123' } }).password).toBe('0123');
  });
});

describe('bootstrap', () => {
  const join = '127.0.0.1:17001,127.0.0.1:17002,127.0.0.1:17003';

  it('expects the nodes in join, each counted once', () => {
    expect(accept({ flags: { port: '7001', join } }).expectNodes).toBe(3);
    expect(accept({ flags: { port: '7001', join: `${join},127.0.0.1:17003` } }).expectNodes).toBe(3);
  });

  it('counts this node in addition if it is not in join', () => {
    expect(accept({ flags: { port: '7009', join } }).expectNodes).toBe(4);
  });

  it('recognises this node in join under another address of its machine', () => {
    const asLocalhost = join.replace('127.0.0.1:17001', 'localhost:17001');
    expect(accept({ flags: { port: '7001', join: asLocalhost } }).expectNodes).toBe(3);
    expect(accept({ flags: { port: '7001', bind: '0.0.0.0', join } }).expectNodes).toBe(3);
    expect(
      accept({ flags: { port: '7001', bind: '0.0.0.0', join: '10.0.0.9:17001,10.0.0.8:17001' } }).expectNodes,
    ).toBe(2);
  });

  it('recognises this node in join under any address of its machine, and announces that one', () => {
    const twoNetworks = { hostname: 'h', addresses: ['203.0.113.5', '10.0.0.1'] };
    const flags = { bind: '0.0.0.0', join: '10.0.0.1:16379,10.0.0.2:16379,10.0.0.3:16379' };
    const here = { announceHost: '10.0.0.1', announceBusHost: '10.0.0.1' };
    expect(accept({ machine: twoNetworks, flags })).toMatchObject({ expectNodes: 3, ...here });
    const renamed = { ...flags, 'announce-bus-host': 'n1.example' };
    expect(accept({ machine: twoNetworks, flags: renamed }).expectNodes).toBe(3);
  });

  it.each([
    '[FD00::A]:16379,[FD00::B]:16379,[FD00::C]:16379',
    '[fd00:0:0::a]:16379,[fd00:0000::b]:16379,[fd00:0:0:0:0:0:0:c]:16379',
    '[fd00::a]:16379,[fd00::b]:16379,[FD00::B]:16379,[fd00:0::c]:16379',
  ])('recognises this node in join, and announces its address, in every notation of IPv6: %s', join => {
    const twoFamilies = { hostname: 'h', addresses: ['10.0.0.1', 'fd00::a'] };
    const here = { announceHost: 'fd00::a', announceBusHost: 'fd00::a' };
    expect(accept({ machine: twoFamilies, flags: { bind: '::', join } })).toMatchObject({ expectNodes: 3, ...here });
    expect(accept({ flags: { bind: 'FD00:0::A', join } })).toMatchObject({ expectNodes: 3, ...here });
  });

  it('requires expect-nodes if a DNS name may resolve to any number of nodes', () => {
    expect(refuse({ flags: { join: 'node:16379' } })).toEqual([
      'expect-nodes: is missing, and node in join may resolve to any number of nodes; expected the number that bootstrap the cluster',
    ]);
    expect(accept({ flags: { join: 'node:16379', 'expect-nodes': '3' } }).expectNodes).toBe(3);
  });

  it('refuses an expect-nodes for which one list of nodes could bootstrap two clusters', () => {
    const flags = { port: '7001', join: `${join},127.0.0.1:17004` };
    expect(refuse({ flags: { ...flags, 'expect-nodes': '2' } })).toEqual([
      '--expect-nodes: 2 of the 4 nodes in join could bootstrap a second cluster; expected more than half of them',
    ]);
    expect(accept({ flags: { ...flags, 'expect-nodes': '3' } }).expectNodes).toBe(3);
    expect(accept({ flags: { ...flags, 'expect-nodes': '9' } }).expectNodes).toBe(9);
  });

  it('refuses such an expect-nodes also if one of the DNS names in join may be this node', () => {
    const join = 'n1:16379,n2:16379,n3:16379';
    const flags = { join, 'expect-nodes': '1' };
    const problem = '--expect-nodes: 1 of the 3 nodes in join could bootstrap a second cluster';
    expect(refuse({ flags })[0]).toContain(problem);
    expect(refuse({ flags: { ...flags, 'announce-host': 'n1' } })[0]).toContain(problem);
    expect(accept({ flags: { join, 'expect-nodes': '2' } }).expectNodes).toBe(2);
    expect(accept({ flags: { join: 'nodes:16379', 'expect-nodes': '1' } }).join).toHaveLength(1);
  });

  it('waits for others first if join has only this node, unless expect-nodes is 1', () => {
    const flags = { port: '7001', join: '127.0.0.1:17001' };
    expect(accept({ flags })).toMatchObject({ expectNodes: 1, join: [{ host: '127.0.0.1', port: 17_001 }] });
    expect(accept({ flags: { ...flags, 'expect-nodes': '3' } }).join).toHaveLength(1);
    expect(accept({ flags: { ...flags, 'expect-nodes': '1' } }).join).toEqual([]);
  });

  it('refuses expect-nodes without join', () => {
    expect(refuse({ flags: { 'expect-nodes': '3' } })).toEqual([
      '--expect-nodes: 3 nodes cannot find each other without join; expected 1, or a join',
    ]);
  });

  it.each(['n1', 'n1:', '::1:16379', 'n1:0', 'a b:1', 'n1:1,n2'])('refuses %j in join', text => {
    expect(refuse({ flags: { join: text } })[0]).toContain('expected host:busport such as 10.0.0.1:16379');
  });

  it('accepts a list as join in the file', () => {
    expect(accept({ file: 'port: 1\njoin: [127.0.0.1:10001, "[::1]:5"]' }).join).toEqual([
      { host: '127.0.0.1', port: 10_001 },
      { host: '::1', port: 5 },
    ]);
  });
});

describe('settings that contradict each other', () => {
  it.each([
    [{ port: '60000' }, 'bus-port: port + 10000 is 70000; expected a bus-port up to 65535, or a port up to 55535'],
    [{ port: '7', 'bus-port': '7' }, '--bus-port: 7 is already the port for clients; expected a different one'],
    [
      { 'announce-host': '0.0.0.0' },
      '--announce-host: 0.0.0.0 is not an address to connect to; expected one at which others reach this node',
    ],
    [{ routing: 'redirect' }, '--routing: redirect is not available yet; expected any'],
    [
      { 'bus-queue-low-water': '8mb' },
      '--bus-queue-low-water: is not below bus-queue-high-water; expected less than 8388608 bytes',
    ],
    [{ 'archive-dir': '/a' }, '--archive-dir: there is no data-dir to back up; expected a data-dir too'],
    [{ 'backup-dir': '/b' }, '--backup-dir: there is no data-dir to back up; expected a data-dir too'],
    [
      { 'data-dir': '/d/', 'backup-dir': '/d//' },
      '--backup-dir: is inside data-dir; expected a directory outside of it',
    ],
    [
      { 'data-dir': '/d', 'backup-dir': '/d/b' },
      '--backup-dir: is inside data-dir; expected a directory outside of it',
    ],
    [{ 'bus-queue-limit': '1mb' }, 'bus-queue-high-water: is above bus-queue-limit; expected at most 1048576 bytes'],
  ])('%j is refused', (flags, problem) => {
    expect(refuse({ flags: flags as unknown as Record<string, string> })).toEqual([problem]);
  });

  it('backups may be in a directory beside the data whose path begins alike', () => {
    expect(accept({ flags: { 'data-dir': '/d', 'backup-dir': '/d-backups' } })['backup-dir']).toBe('/d-backups');
  });

  it('a machine whose host name is not a valid node name needs an explicit name', () => {
    const odd = { hostname: 'my machine', addresses: [] };
    expect(refuse({ machine: odd })).toEqual([
      'name: the host name "my machine" is not a valid node name; expected an explicit name',
    ]);
    expect(accept({ machine: odd, flags: { name: 'n1' } }).name).toBe('n1');
  });
});

it('any text as a file, a flag or a variable gives a configuration, or problems in one line each', SLOW, async () => {
  const names = Object.keys(configSchema.shape);
  const value = fc.oneof(fc.jsonValue(), fc.string(), fc.constantFrom('1', 'yes', '0.0.0.0', '512mb', '10s', 'a:1'));
  const file = fc.oneof(
    fc.string({ maxLength: 200 }),
    fc.dictionary(fc.oneof(fc.constantFrom(...names), fc.string()), value, { maxKeys: 5 }).map(map => stringify(map)),
  );
  const texts = fc.dictionary(fc.constantFrom(...names), fc.string(), { maxKeys: 3 });
  await fc.assert(
    fc.property(file, texts, texts, (text, flags, variables) => {
      const env = Object.fromEntries(
        Object.entries(variables).map(([name, entry]) => [`COTERIE_${name.toUpperCase()}`, entry]),
      );
      const config = parse({ file: text, flags, env });
      if (config instanceof ConfigError) {
        expect(config.problems.length).toBeGreaterThan(0);
        for (const problem of config.problems) expect(problem).not.toContain('\n');
      }
    }),
    { numRuns: 500 },
  );
});

describe('a range of databases', () => {
  const fileWith = (...keyspaces: readonly string[]): Given => ({
    file: `keyspaces:\n${keyspaces.map((each, i) => `  - { name: k${i}, ${each} }\n`).join('')}`,
  });

  it('is one strong keyspace', () => {
    expect(accept(fileWith('db: 0-7, policy: strong')).keyspaces).toMatchObject([{ db: 0, lastDb: 7 }]);
  });

  it('that ends at 15 is extended by the setting databases, which needs such a range', () => {
    const with64 = (keyspace: string): Given => ({ file: `databases: 64\n${fileWith(keyspace).file}` });
    expect(accept(with64('db: 0-15, policy: strong')).keyspaces).toMatchObject([{ db: 0, lastDb: 63 }]);
    expect(refuse(with64('db: 0-7, policy: strong'))).toEqual([expect.stringContaining('with database 15')]);
  });

  it.each([
    [['db: 0-1, policy: quorum'], 'keyspaces[0].db: a range needs policy: strong; expected one number'],
    [['db: 0, policy: quorum, leader-region: eu'], 'keyspaces[0].leader-region: policy quorum has no leader'],
    [['db: 0-7, policy: strong', 'db: 7, policy: quorum'], 'keyspaces[1].db: 7 is used twice'],
    [['db: 3-1, policy: strong'], 'expected a number from 0 to 15, or a range such as 3-15'],
    [['db: 0-16, policy: strong'], 'expected a number from 0 to 15, or a range such as 3-15'],
    [['db: 1-2, policy: strong'], 'there is no keyspace 0; expected one of 1, 2'],
  ])('%j is refused', (keyspaces, problem) => {
    expect(refuse(fileWith(...keyspaces))).toEqual([expect.stringContaining(problem)]);
  });
});
