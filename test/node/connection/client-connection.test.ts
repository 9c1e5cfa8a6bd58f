import { describe, expect, it } from 'vitest';
import { newClient } from '../linked-nodes.ts';
import { TestSession } from '../test-session.ts';

describe('A client connection', () => {
  it('begins in the default keyspace, with its R and W', () => {
    const { connection } = newClient({ defaultKeyspace: 1 }, 3).session;
    expect([connection.db, connection.selected.readNeed, connection.selected.writeNeed]).toEqual([1, 2, 2]);
    expect(connection.selected.consistency).toEqual({ read: 'quorum', write: 'quorum' });
  });

  it('selects only keyspaces that exist, and then loses its own R and W', () => {
    const { connection } = newClient({}, 3).session;
    connection.selected.setConsistency('write', 'all');
    expect([connection.selected.readNeed, connection.selected.writeNeed]).toEqual([1, 3]);
    expect(connection.selected.select(7)).toBe(false);
    expect([connection.db, connection.selected.writeNeed]).toEqual([0, 3]);
    expect(connection.selected.select(1)).toBe(true);
    expect([connection.db, connection.selected.readNeed, connection.selected.writeNeed]).toEqual([1, 2, 2]);
  });

  it("uses the keyspace's R or W again when its own is removed", () => {
    const { connection } = newClient({}, 3).session;
    connection.selected.setConsistency('read', 3);
    expect(connection.selected.consistency).toEqual({ read: 3, write: 'one' });
    connection.selected.setConsistency('read', undefined);
    expect([connection.selected.readNeed, connection.selected.consistency.read]).toEqual([1, 'one']);
  });

  it('is reset by RESET: name, protocol, keyspace, authentication, R and W', () => {
    const { connection } = newClient({ password: 'secret' }, 3).session;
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
