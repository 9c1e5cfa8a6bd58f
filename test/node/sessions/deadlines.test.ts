import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import { groupSeenBy, STRONG } from '../../strong/strong-nodes.ts';
import { LinkedNodes } from '../linked-nodes.ts';

const LATE = '-UNAVAILABLE the deadline of this write has passed';
const KEYSPACES = [EVENTUAL, { ...QUORUM, coordinator: 'first' }, MIRROR, STRONG] as const;

function withDeadline(nodes: LinkedNodes, name: string, db: number, inMs: number) {
  const client = nodes.client(name, `SELECT ${db}`);
  client.call(`COTERIE DEADLINE ${Number(client.call('COTERIE DEADLINE 0').slice(1)) + inMs}`);
  return client;
}

describe('COTERIE DEADLINE', () => {
  it('refuses later writes in every keyspace, but no reads, until it is removed', () => {
    const nodes = new LinkedNodes({ keyspaces: KEYSPACES });
    for (const { db } of KEYSPACES) {
      const client = withDeadline(nodes, 'n1', db, 500);
      expect(client.call('SET k early')).toBe('+OK');
      nodes.advance(600);
      expect(['SET k late', 'HSET h f v', 'GET k'].map(line => client.call(line))).toEqual([LATE, LATE, '$5 early']);
      expect(client.call('HGET h f')).not.toContain(LATE);
      expect(['MULTI', 'GET k', 'EXEC'].map(line => client.call(line))[2]).toContain('early');
      client.call('COTERIE DEADLINE 0');
      expect(client.call('SET k again')).toBe('+OK');
    }
  });

  it.each(['BLMOVE l m LEFT LEFT 0', 'BLPOP l 0'])('keeps %s from taking an element that comes later', line => {
    const nodes = new LinkedNodes({ keyspaces: KEYSPACES });
    const [late, next] = [withDeadline(nodes, 'n1', 3, 500), withDeadline(nodes, 'n2', 3, 60_000)];
    for (const client of [late, next]) {
      client.sendTogether([line]);
      nodes.advance(400);
    }
    nodes.client('n3', 'SELECT 3', 'RPUSH l element');
    nodes.advance(200);
    expect([late.received(), next.received()]).toEqual([LATE, expect.stringContaining('element')]);
  });

  it('is open to a user without permission for it, but not before AUTH', () => {
    const nodes = new LinkedNodes();
    nodes.client('n1', 'ACL SETUSER few on nopass +get', 'ACL SETUSER default off');
    const client = nodes.client('n1');
    expect(client.call('COTERIE DEADLINE 0')).toMatch(/^-NOAUTH/);
    client.call('AUTH few any');
    expect(['0', '-1'].map(ms => client.call(`COTERIE DEADLINE ${ms}`)[0])).toEqual([':', '-']);
  });

  describe.each([
    { db: 1, lines: ['SET k late'] },
    { db: 1, lines: ['MULTI', 'DEL k', 'HSET k f late', 'EXEC'] },
    { db: 3, lines: ['SET k late', 'SET k late'] },
    { db: 3, lines: ['MULTI', 'SET k late', 'EXEC'] },
  ])('goes with $lines to the node that orders the writes of database $db', ({ db, lines }) => {
    /** @returns the type and the value of the key after the write has arrived, 200 ms late. */
    function afterDelay(inMs: number): string {
      const nodes = new LinkedNodes({ keyspaces: KEYSPACES });
      const first =
        db === 3 ? groupSeenBy(nodes, 'n1').leader : /n\d/.exec(nodes.client('n1').call('COTERIE RING k'))![0];
      const client = withDeadline(nodes, first === 'n1' ? 'n2' : 'n1', db, inMs);
      nodes.hold(({ bytes }) => bytes[0] !== MessageType.control && bytes.includes('late'));
      client.sendTogether(lines);
      nodes.advance(200);
      nodes.hold(() => false);
      const other = nodes.client('n3', `SELECT ${db}`, 'SET k newer');
      nodes.release();
      nodes.advance(200);
      return other.call('GET k');
    }

    it('and has no effect after it', () => expect(afterDelay(100)).toBe('$5 newer'));
    it('and runs before it', () => expect(afterDelay(5_000)).not.toBe('$5 newer'));
  });
});
