import { describe, expect, it } from 'vitest';
import { FakeSession, resp3Session } from '../fake-session.ts';

describe('INFO', () => {
  it('has the sections and fields that clients read', () => {
    const session = new FakeSession();
    session.server.keyspaceChanges = { keys: 3, expiring: 1, reservedBytes: 1024 };
    session.server.counters = { keyspace_hits: 5, quorumWrites: 9 };
    session.server.settingsShown = new Map([
      ['maxclients', '10000'],
      ['maxmemory', '2048'],
    ]);
    const text = session.run('INFO');
    for (const line of [
      ...['# Server', 'redis_version:8.8.0', 'coterie_version:0.1.0', 'redis_mode:standalone', 'tcp_port:6379'],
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
    const session = new FakeSession();
    const body = '# Cluster\r\ncluster_enabled:1\r\n\r\n# Keyspace\r\n';
    expect(session.run('INFO', 'keyspace', 'CLUSTER', 'nosuch')).toBe(`$${body.length}\r\n${body}\r\n`);
    expect(session.run('INFO', 'nosuch')).toBe('$0\r\n\r\n');
    for (const all of ['ALL', 'everything']) expect(session.run('INFO', all)).toMatch(/# Server.*# Commandstats/s);
    expect(session.run('INFO', 'default')).toBe(session.run('INFO'));
    expect(resp3Session().run('INFO', 'cluster')).toBe('=34\r\ntxt:# Cluster\r\ncluster_enabled:1\r\n\r\n');
  });

  it('shows the bytes of an error code unchanged', () => {
    const session = new FakeSession();
    session.server.errors = new Map([['\xffBAD', 2]]);
    expect(session.run('INFO', 'errorstats')).toContain('errorstat_\xffBAD:count=2\r\n');
  });

  it('calls the server a cluster, except to clients that have selected a database, as cluster clients never do', () => {
    const session = new FakeSession();
    const isCluster = () => /cluster_enabled:(\d)/.exec(session.run('INFO'))![1];
    expect(isCluster()).toBe('1');
    session.run('SELECT', '3');
    expect(isCluster()).toBe('0');
    session.run('SELECT', '0');
    expect(isCluster()).toBe('1');
  });
});

describe('the server', () => {
  it('replies with the error of DEBUG ERROR, as the tests of client libraries want', () => {
    const session = new FakeSession();
    expect(session.run('DEBUG', 'ERROR', 'LOADING fake\nmessage')).toBe('-LOADING fake message\r\n');
    session.server.faultCommands = false;
    expect(session.run('DEBUG', 'ERROR', 'LOADING')).toMatch(/^-ERR fault commands are disabled/);
  });

  it('returns the time in seconds and microseconds', () => {
    expect(new FakeSession().run('TIME')).toBe('*2\r\n$10\r\n1760090061\r\n$6\r\n500007\r\n');
  });

  it('returns settings as a map', () => {
    const session = resp3Session();
    session.server.settingsShown = new Map([
      ['port', '6379'],
      ['bus-port', '16379'],
    ]);
    expect(session.run('CONFIG', 'GET', '*port')).toBe(
      '%2\r\n$4\r\nport\r\n$4\r\n6379\r\n$8\r\nbus-port\r\n$5\r\n16379\r\n',
    );
    expect(session.run('CONFIG', 'GET', Buffer.alloc(536_870_900))).toBe('%0\r\n');
    expect(session.run('CONFIG', 'SET', 'port', '1')).toBe(
      "-ERR CONFIG SET failed (possibly related to argument 'port') - can't set immutable config\r\n",
    );
  });

  it('describes every command, and counts the same number', () => {
    const session = new FakeSession();
    const count = Number(session.run('COMMAND', 'COUNT').slice(1));
    expect(session.run('COMMAND')).toMatch(new RegExp(`^\\*${count}\\r\\n`));
    expect(session.run('COMMAND', 'DOCS')).toMatch(new RegExp(`^\\*${count * 2}\\r\\n`));
    expect(session.run('COMMAND', 'INFO')).toBe(session.run('COMMAND'));
    expect(session.run('COMMAND', 'LIST')).toContain('$14\r\nclient|getname\r\n');
  });
});
