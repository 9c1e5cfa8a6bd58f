import { describe, expect, it } from 'vitest';
import { newClient } from '../../node/linked-nodes.ts';

describe('INFO', () => {
  it('has the sections and fields that clients read', () => {
    const client = newClient({ settings: new Map(Object.entries({ maxclients: '10000', maxmemory: '2048' })) }, 3);
    const { server } = client;
    client.pipeline(['MSET a 1 b 2', 'SET c 3 EX 100']);
    const memory = { ...server.memory(), residentBytes: 20_971_520, usedBytes: 10_486_784, peakBytes: 15_728_640 };
    server.memory = () => memory;
    server.statistics = () => ({ keyspace_hits: 5, quorumWrites: 9 });
    server.wallMs = () => server.startedWallMs + 90_061_500;
    server.wallMicros = () => 1_760_090_061_500_007;
    const text = client.run('INFO');
    for (const line of [
      ...['# Server', 'redis_version:8.8.0', 'coterie_version:1.2.3', 'redis_mode:standalone', 'tcp_port:1'],
      ...['server_time_usec:1760090061500007', 'uptime_in_seconds:90061', 'uptime_in_days:1'],
      ...['# Clients', 'connected_clients:1', 'cluster_connections:2', 'maxclients:10000'],
      ...['# Memory', 'used_memory:10486784', 'used_memory_human:10.00M', 'used_memory_rss:20971520', 'maxmemory:2048'],
      ...['os:Linux 6.1 x86_64', 'total_system_memory:17179869184', 'total_system_memory_human:16.00G'],
      ...['used_memory_peak:15728640', 'used_memory_peak_human:15.00M', 'used_memory_peak_perc:66.67%'],
      ...['# Persistence', 'loading:0', '# Stats', 'keyspace_hits:5'],
      ...['# Replication', 'role:master', '# CPU', '# Cluster', 'cluster_enabled:1'],
      ...['# Coterie', 'node_name:n1', 'ring_epoch:1', 'founded:yes', 'nodes_alive:3', 'quorum_writes:9'],
      ...['# Keyspace', 'db0:keys=3,expires=1,avg_ttl=0'],
    ]) {
      expect(text).toContain(`\n${line}\r\n`.slice(line === '# Server' ? 1 : 0));
    }
    expect(text.match(/keyspace_hits/g)).toHaveLength(1);
    expect(text).not.toContain('keyspace_misses'); // what is not counted is not shown
  });

  it('shows the requested sections in its own order, with a blank line between', () => {
    const client = newClient();
    const body = '# Cluster\r\ncluster_enabled:1\r\n\r\n# Keyspace\r\n';
    expect(client.run('INFO', 'keyspace', 'CLUSTER', 'nosuch')).toBe(`$${body.length}\r\n${body}\r\n`);
    expect(client.run('INFO', 'nosuch')).toBe('$0\r\n\r\n');
    for (const all of ['ALL', 'everything']) expect(client.run('INFO', all)).toMatch(/# Server.*# Commandstats/s);
    client.server.statistics = () => ({});
    expect(client.run('INFO', 'default')).toBe(client.run('INFO'));
    client.run('HELLO', '3');
    expect(client.run('INFO', 'cluster')).toBe('=34\r\ntxt:# Cluster\r\ncluster_enabled:1\r\n\r\n');
  });

  it('shows the bytes of an error code unchanged', () => {
    const client = newClient();
    client.server.errorsByCode = () => new Map([['\xffBAD', 2]]);
    expect(client.run('INFO', 'errorstats')).toContain('errorstat_\xffBAD:count=2\r\n');
  });

  it('calls the server a cluster, except to clients that have selected a database, as cluster clients never do', () => {
    const client = newClient();
    const isCluster = () => /cluster_enabled:(\d)/.exec(client.run('INFO'))![1];
    expect(isCluster()).toBe('1');
    client.run('SELECT', '3');
    expect(isCluster()).toBe('0');
    client.run('SELECT', '0');
    expect(isCluster()).toBe('1');
  });
});

describe('the server', () => {
  it('replies with the error of DEBUG ERROR, as the tests of client libraries want', () => {
    const client = newClient({ faultCommands: true });
    expect(client.run('DEBUG', 'ERROR', 'LOADING fake\nmessage')).toBe('-LOADING fake message\r\n');
    expect(newClient({ faultCommands: false }).run('DEBUG', 'ERROR', 'LOADING')).toMatch(
      /^-ERR fault commands are disabled/,
    );
  });

  it('returns the time in seconds and microseconds', () => {
    const client = newClient();
    client.server.wallMicros = () => 1_760_090_061_500_007;
    expect(client.run('TIME')).toBe('*2\r\n$10\r\n1760090061\r\n$6\r\n500007\r\n');
  });

  it('returns settings as a map', () => {
    const client = newClient({ settings: new Map(Object.entries({ port: '6379', 'bus-port': '16379' })) });
    client.run('HELLO', '3');
    expect(client.run('CONFIG', 'GET', '*port')).toBe(
      '%2\r\n$4\r\nport\r\n$4\r\n6379\r\n$8\r\nbus-port\r\n$5\r\n16379\r\n',
    );
    expect(client.run('CONFIG', 'GET', Buffer.alloc(536_870_900))).toBe('%0\r\n');
    expect(client.run('CONFIG', 'SET', 'port', '1')).toBe(
      "-ERR CONFIG SET failed (possibly related to argument 'port') - can't set immutable config\r\n",
    );
  });

  it('describes every command, and counts the same number', () => {
    const client = newClient();
    const count = Number(client.run('COMMAND', 'COUNT').slice(1));
    expect(client.run('COMMAND')).toMatch(new RegExp(`^\\*${count}\\r\\n`));
    expect(client.run('COMMAND', 'DOCS')).toMatch(new RegExp(`^\\*${count * 2}\\r\\n`));
    expect(client.run('COMMAND', 'INFO')).toBe(client.run('COMMAND'));
    expect(client.run('COMMAND', 'LIST')).toContain('$14\r\nclient|getname\r\n');
  });
});
