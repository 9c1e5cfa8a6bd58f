import { describe, expect, it } from 'vitest';
import { usersOfOneNode } from '../../commands/users-of-one-node.ts';
import { TestSession } from '../test-session.ts';

describe('A client connection', () => {
  it('begins in the default keyspace, with its R and W', () => {
    const { connection } = new TestSession({ initial: { db: 1, user: usersOfOneNode().default } }).session;
    expect([connection.db, connection.selected.readNeed, connection.selected.writeNeed]).toEqual([1, 2, 2]);
    expect(connection.selected.consistency).toEqual({ read: 'quorum', write: 'quorum' });
  });

  it('selects only keyspaces that exist, and then loses its own R and W', () => {
    const { connection } = new TestSession().session;
    connection.selected.setConsistency('write', 'all');
    expect([connection.selected.readNeed, connection.selected.writeNeed]).toEqual([1, 3]);
    expect(connection.selected.select(7)).toBe(false);
    expect([connection.db, connection.selected.writeNeed]).toEqual([0, 3]);
    expect(connection.selected.select(1)).toBe(true);
    expect([connection.db, connection.selected.readNeed, connection.selected.writeNeed]).toEqual([1, 2, 2]);
  });

  it("uses the keyspace's R or W again when its own is removed", () => {
    const { connection } = new TestSession().session;
    connection.selected.setConsistency('read', 3);
    expect(connection.selected.consistency).toEqual({ read: 3, write: 'one' });
    connection.selected.setConsistency('read', undefined);
    expect([connection.selected.readNeed, connection.selected.consistency.read]).toEqual([1, 'one']);
  });

  it('is reset by RESET: name, protocol, keyspace, authentication, R and W', () => {
    const { connection } = new TestSession({ initial: { db: 0, user: usersOfOneNode('secret').default } }).session;
    connection.name = 'x';
    connection.protocol = 3;
    connection.authenticated = true;
    connection.noEvict = true;
    connection.noTouch = true;
    connection.selected.select(1);
    connection.selected.setConsistency('read', 'all');
    connection.reset();
    const { name, protocol, authenticated, noEvict, noTouch, db } = connection;
    const { readNeed } = connection.selected;
    expect({ name, protocol, authenticated, noEvict, noTouch, db, readNeed }).toEqual({
      name: '',
      protocol: 2,
      authenticated: false,
      noEvict: false,
      noTouch: false,
      db: 0,
      readNeed: 1,
    });
  });

  it('knows its socket, its last command, and when the client last sent something', () => {
    const client = new TestSession({ tickedMs: 7000 });
    const { connection } = client.session;
    client.session.received(1);
    client.execute('PING');
    expect([connection.id, connection.address, connection.localAddress]).toEqual([1, 'client:1', 'node:2']);
    expect([connection.queuedBytes, connection.lastCommand, connection.lastHeardMs]).toEqual([77, 'ping', 7000]);
  });
});
