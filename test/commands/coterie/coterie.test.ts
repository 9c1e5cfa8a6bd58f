import { describe, expect, it, vi } from 'vitest';
import { newClient } from '../../node/linked-nodes.ts';
import { clientSeeing, memberView, words } from '../member-views.ts';

describe('COTERIE', () => {
  it('lists the nodes, each as a map', () => {
    const client = clientSeeing([memberView(1, { refilling: true, weight: 1.5, client: { host: '::1', port: 7001 } })]);
    client.run('HELLO', '3');
    const reply = client.run('COTERIE', 'NODES');
    expect(reply).toMatch(/^\*1\r\n%16\r\n/);
    expect(words(reply)).toEqual([
      ...['name', 'n1', 'status', 'alive', 'myself', 'yes', 'linked', 'yes', 'refilling', 'yes'],
      ...['held-down', 'no', 'clock-off', 'no', 'ring', 'member'],
      ...['client', '[::1]:7001', 'bus', '10.0.0.1:16379', 'zone', 'default', 'weight', '1.5'],
      ...['slots-first', ':5461', 'slots', ':16384', 'actor', 'n1.00c0ffee00c0ffee', 'id', '1'.repeat(40)],
    ]);
  });

  it('shows the release of each node that has announced it', () => {
    const client = clientSeeing([memberView(1, { version: '0.3.0' }), memberView(2)]);
    expect(words(client.run('COTERIE', 'NODES')).filter((_, i, all) => all[i - 1] === 'version')).toEqual(['0.3.0']);
  });

  it('shows the data that a member still has to move during a ring change', () => {
    const client = clientSeeing([memberView(1, { ring: 'joining' })]);
    client.server.movesOf = () => ({ slotsToMerge: 5, slotsOfAll: 9, slotsToHandOver: 2, bytes: 77, secondsLeft: 3 });
    const reply = words(client.run('COTERIE', 'NODES'));
    expect(reply.slice(reply.indexOf('ring'), reply.indexOf('ring') + 2)).toEqual(['ring', 'joining']);
    expect(reply.slice(reply.indexOf('slots-to-merge'), reply.indexOf('actor'))).toEqual([
      ...['slots-to-merge', ':5', 'slots-to-merge-of', ':9', 'slots-to-hand-over', ':2'],
      ...['bytes-moved', ':77', 'seconds-left', ':3'],
    ]);
  });

  it('lets a node leave, this one by default, or forgets one, and replies when the change is decided', () => {
    const client = newClient({}, 3);
    const leave = vi.spyOn(client.server, 'leave').mockImplementation((_, done) => done(undefined));
    const forget = vi.spyOn(client.server, 'forget').mockImplementationOnce((_, done) => done(undefined));
    for (const words of ['LEAVE', 'leave n2', 'FORGET n3']) expect(client.call(`COTERIE NODE ${words}`)).toBe('+OK');
    expect([leave, forget].map(({ mock }) => mock.calls.map(([name]) => name))).toEqual([['n1', 'n2'], ['n3']]);
    expect(client.call('COTERIE NODE FORGET n3')).toBe('-ERR n3 is alive: let it leave, or stop it first');
  });

  it.each([
    [['FORGET'], 'ERR syntax error'],
    [['LEAVE', 'n1', 'n2'], 'ERR syntax error'],
    [['GO', 'n1'], 'ERR syntax error'],
    [['LEAVE', 'nx'], "ERR unknown node 'nx': the members are n1, n2, n3"],
  ])('refuses NODE %j', (words, error) => {
    expect(newClient({}, 3).run('COTERIE', 'NODE', ...words)).toBe(`-${error}\r\n`);
  });

  it('forgets regions, by force if the last word says so, and rejects other verbs', () => {
    const client = clientSeeing([memberView(1), memberView(2, { region: 'eu' }), memberView(3, { region: 'force' })]);
    const requests: string[] = [];
    client.server.forgetRegions = (regions, isForced, done) => {
      requests.push(`${regions}${isForced ? ' by force' : ''}`);
      done(undefined);
    };
    for (const words of ['eu eu', 'force', 'eu default force'])
      expect(client.call(`COTERIE REGION FORGET ${words}`)).toMatch(/^\+OK removed n/);
    expect(requests).toEqual(['eu', 'force', 'eu,default by force']);
    expect(client.run('COTERIE', 'REGION', 'LEAVE', 'eu')).toBe('-ERR syntax error\r\n');
  });

  it('shows the slot and the replicas of a key', () => {
    const reply = words(newClient({}, 3).run('COTERIE', 'RING', 'foo'));
    expect(reply.slice(0, 7)).toEqual(['keyspace', 'eventual', 'slot', ':12182', 'epoch', ':1', 'replicas']);
    expect(reply.filter(word => /^n\d$/.test(word)).sort()).toEqual(['n1', 'n2', 'n3']);
  });

  it('explains a key with the version on each replica, in the connection’s reply order', () => {
    const client = newClient();
    client.server.explain = (_db, _key, _what, done) =>
      done([
        { node: 'n1', status: 'value', refilling: false, dot: 'n1.00@5', writtenMs: 5, length: 3, vector: ['n2.00@4'] },
        { node: 'n2', status: 'no answer', refilling: true },
      ]);
    expect(words(client.run('COTERIE', 'EXPLAIN', 'foo')).slice(6)).toEqual([
      'replicas',
      ...['node', 'n1', 'status', 'value', 'refilling', 'no', 'dot', 'n1.00@5', 'written-ms', ':5', 'length', ':3'],
      ...['vector', 'n2.00@4'],
      ...['node', 'n2', 'status', 'no answer', 'refilling', 'yes'],
    ]);
  });

  it('lists the versions that lost, each once, the latest first, and the replicas that did not respond', () => {
    const client = newClient();
    const old = { dot: 'n1.00@5', writtenMs: 1, length: 3 };
    client.server.explain = (_db, _key, _what, done) =>
      done([
        { node: 'n1', status: 'value', refilling: false, conflicts: [old] },
        {
          node: 'n2',
          status: 'value',
          refilling: false,
          conflicts: [
            { dot: 'n3.00@9', writtenMs: 2 },
            { ...old, value: Buffer.from('abc') },
          ],
        },
        { node: 'n3', status: 'no answer', refilling: false },
      ]);
    expect(words(client.run('COTERIE', 'CONFLICTS', 'k'))).toEqual([
      'conflicts',
      ...['dot', 'n3.00@9', 'written-ms', ':2', 'status', 'tombstone', 'seen-by', 'n2'],
      ...[
        'dot',
        'n1.00@5',
        'written-ms',
        ':1',
        'status',
        'value',
        'length',
        ':3',
        'value',
        'abc',
        'seen-by',
        'n1',
        'n2',
      ],
      ...['no-answer', 'n3'],
    ]);
  });

  it('lists the keyspaces', () => {
    expect(words(newClient({}, 3).run('COTERIE', 'KEYSPACES')).slice(0, 12)).toEqual([
      ...['db', ':0', 'name', 'eventual', 'policy', 'eventual', 'n', ':3', 'r', ':1', 'w', ':1'],
    ]);
  });

  it('sets R and W of a connection, and shows them', () => {
    const client = newClient({}, 3);
    const shown = () => words(client.run('COTERIE', 'CONSISTENCY'));
    expect(shown()).toEqual(['read', 'one', 'write', 'one']);
    expect(client.run('COTERIE', 'CONSISTENCY', 'READ', 'QUORUM', 'write', '3')).toBe('+OK\r\n');
    expect(shown()).toEqual(['read', 'quorum', 'write', ':3']);
    expect(client.run('COTERIE', 'CONSISTENCY', 'READ', 'default')).toBe('+OK\r\n');
    expect(shown()).toEqual(['read', 'one', 'write', ':3']);
  });

  it('sets all given values or none', () => {
    const client = newClient({}, 3);
    const refused = (...args: string[]) => client.run('COTERIE', 'CONSISTENCY', ...args);
    const message = (which: string) =>
      `-ERR ${which} must be ONE, QUORUM, ALL, LOCAL-ONE, LOCAL-QUORUM, DEFAULT or a number from 1 to 3\r\n`;
    expect(refused('READ', 'all', 'WRITE', '4')).toBe(message('WRITE'));
    expect(refused('READ', '0')).toBe(message('READ'));
    expect(refused('READ', 'most')).toBe(message('READ'));
    expect(refused('READ')).toBe('-ERR syntax error\r\n');
    expect(refused('READ', 'all', 'WRITE')).toBe('-ERR syntax error\r\n');
    expect(refused('BOTH', 'all')).toBe('-ERR syntax error\r\n');
    expect(client.session.connection.selected.consistency).toEqual({ read: 'one', write: 'one' });
  });

  it('counts the slots that differ, or gives the reason why it cannot', () => {
    const client = newClient();
    const converged = vi.spyOn(client.server, 'converged').mockImplementation((_, done) => done({ differing: 7 }));
    expect(client.run('COTERIE', 'CONVERGED')).toBe(':7\r\n');
    converged.mockImplementation((_, done) => done({ unavailable: 'n2 cannot be reached' }));
    expect(client.run('COTERIE', 'converged', '0')).toBe('-UNAVAILABLE n2 cannot be reached\r\n');
    expect(client.run('COTERIE', 'CONVERGED', '9')).toBe('-ERR DB index is out of range\r\n');
    expect(client.run('COTERIE', 'CONVERGED', 'x')).toBe('-ERR DB index is out of range\r\n');
    expect(client.run('COTERIE', 'CONVERGED', '0', '1')).toMatch(/^-ERR wrong number of arguments/);
    expect(converged.mock.calls.map(([db]) => db)).toEqual([0, 0]);
  });

  it('runs anti-entropy, or gives the reason why it could not', () => {
    const client = newClient();
    expect(client.run('COTERIE', 'SYNC')).toBe('+OK\r\n');
    client.server.sync = (_, done) => done('n2 did not answer');
    expect(client.run('COTERIE', 'SYNC', '0')).toBe('-UNAVAILABLE n2 did not answer\r\n');
  });

  it('lists quarantined records, and drops them', () => {
    const client = newClient();
    client.server.quarantined = () => [
      { db: 1, key: Buffer.from('k'), dot: 'n2.00@7', aheadMs: 3_600_000, from: 'n2' },
    ];
    const drop = vi.spyOn(client.server, 'dropQuarantined').mockReturnValue(1);
    expect(words(client.run('COTERIE', 'QUARANTINE', 'LIST'))).toEqual([
      ...['db', ':1', 'key', 'k', 'dot', 'n2.00@7', 'ahead-ms', ':3600000', 'from', 'n2'],
    ]);
    expect(client.run('COTERIE', 'QUARANTINE', 'drop', 'k')).toBe(':1\r\n');
    expect(client.run('COTERIE', 'QUARANTINE', 'CLEAR')).toBe(':1\r\n');
    expect(drop.mock.calls).toEqual([[{ db: 0, key: Buffer.from('k') }], ['all']]);
    for (const given of [['DROP'], ['CLEAR', 'k'], ['LIST', 'k'], ['KEEP']]) {
      expect(client.run('COTERIE', 'QUARANTINE', ...given)).toBe('-ERR syntax error\r\n');
    }
  });

  it('injects faults if the configuration allows it', () => {
    const client = newClient({ faultCommands: true }, 3);
    const inject = vi.spyOn(client.server, 'injectFault');
    expect(client.run('COTERIE', 'NODE', 'DOWN', 'n2')).toBe('+OK\r\n');
    expect(client.run('COTERIE', 'link', 'up', 'n1', 'n3')).toBe('+OK\r\n');
    expect(inject.mock.calls.map(String)).toEqual(['n2,true', 'n1,n3,false']);
    expect(client.run('COTERIE', 'NODE', 'OFF', 'n2')).toBe('-ERR syntax error\r\n');
    expect(client.run('COTERIE', 'NODE', 'DOWN', 'n\r\n9')).toBe(
      "-ERR unknown node 'n  9': the members are n1, n2, n3\r\n",
    );
    expect(client.run('COTERIE', 'LINK', 'DOWN', 'n1', 'n1')).toBe('-ERR LINK needs two different nodes\r\n');
    Object.assign(client.server, { faultCommands: false });
    expect(client.run('COTERIE', 'NODE', 'DOWN', 'n2')).toBe(
      '-ERR fault commands are disabled: set fault-commands to yes on every node to allow them\r\n',
    );
    expect(inject).toHaveBeenCalledTimes(2);
  });

  it('prints help in Redis’s layout', () => {
    const lines = newClient().run('COTERIE', 'help').split('\r\n');
    expect(lines[1]).toBe('+COTERIE <subcommand> [<argument>...] takes one of these:');
    expect(lines.slice(-3)).toEqual(['+HELP', '+    List the subcommands and what they do.', '']);
    expect(newClient().run('COTERIE', 'FOO')).toBe("-ERR unknown subcommand 'FOO'. Try COTERIE HELP.\r\n");
  });
});
