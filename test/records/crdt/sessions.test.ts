import { describe, expect, it } from 'vitest';
import { SlotVectors } from '../../../src/dynamo/sessions/slot-vectors.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { tokenOf, whileLosing } from '../../dynamo/sessions/session-nodes.ts';
import type { Client } from '../../node/linked-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { CrdtNodes, plain } from './crdt-nodes.ts';

const STALE = /^-STALE this session has seen data on n\d.* that the reachable replicas may lack$/;
const LOST = '-STALE this session has seen data that may have been lost with n1';

/** Runs an action while these nodes receive no data. Membership gossip continues. */
function whileDeaf<T>(nodes: CrdtNodes, deaf: readonly string[], action: () => T): T {
  return whileLosing(nodes, ({ to }) => deaf.includes(to), action);
}

/** A token of a session at n1 whose last writes n3 has missed. */
function tokenAfter(nodes: CrdtNodes, ...lines: readonly string[]): string {
  nodes.client('n1', 'HSET h a 1 gone 1');
  nodes.advance(1_000);
  return whileDeaf(nodes, ['n3'], () => tokenOf(nodes.client('n1', ...lines)));
}

/** A token of a session at n1. Only n1 has its field `own`, and all have its later field `late`. */
function tokenWithUnsharedField(nodes: CrdtNodes): string {
  const client = nodes.client('n1');
  // An increment is a record of its own. In a field map, the later write would bring it along.
  whileDeaf(nodes, ['n2', 'n3'], () => client.call('HINCRBY h own 1'));
  client.call('HSET h late 1');
  // Anti-entropy must not bring it to the others.
  return whileDeaf(nodes, ['n2', 'n3'], () => {
    nodes.advance(300);
    return tokenOf(client);
  });
}

/** Kills nodes, and waits until the others know. */
function kill(nodes: CrdtNodes, ...names: readonly string[]): void {
  nodes.stop(...names);
  nodes.advance(4_000);
}

function fieldsFor(client: Client): string {
  const reply = client.call('HKEYS h');
  return reply.startsWith('-') ? reply : plain(reply).split(' ').sort().join(' ');
}

function resume(nodes: CrdtNodes, name: string, ...tokens: readonly string[]): Client {
  return nodes.client(name, ...tokens.map(token => `COTERIE SESSION ${token}`));
}

function afterDeathOfOnlyCopy(): string {
  const nodes = new CrdtNodes();
  const token = tokenWithUnsharedField(nodes);
  kill(nodes, 'n1');
  return fieldsFor(resume(nodes, 'n3', token));
}

/** Only n2 has the session's field `b`, and only n1 its deletion. So n2 shows more than n1, and n3 the same. */
function afterDeathOfOnlyDeletion(): string {
  const nodes = new CrdtNodes();
  const client = nodes.client('n1', 'HSET h a 1');
  whileDeaf(nodes, ['n3'], () => client.call('HSET h b 1'));
  const token = whileDeaf(nodes, ['n2', 'n3'], () => {
    client.call('HDEL h b');
    return tokenOf(client);
  });
  nodes.disconnect('n1');
  return fieldsFor(resume(nodes, 'n3', token));
}

/** A client of a node that does not own the key. Its write takes time to reach the second owner. */
function afterDeathOfCoordinator(): string {
  const nodes = new CrdtNodes(4);
  const owners = [...new Set(nodes.client('n1').call('COTERIE RING h').match(/n\d/g))];
  const client = nodes.client([...nodes.nodes.keys()].find(name => !owners.includes(name))!, 'HSET h a 1');
  nodes.client(owners[1]!, 'HSET h other 1');
  kill(nodes, owners[0]!);
  return fieldsFor(client);
}

describe('a session of database 0', () => {
  it.each([
    [['HSET h b 2', 'HDEL h gone'], 'a b'],
    [['DEL h'], ''],
  ])('finds what %j has done, on a node that has missed it', (lines, fields) => {
    const nodes = new CrdtNodes();
    const token = tokenAfter(nodes, ...lines);
    expect(plain(nodes.client('n3').call('HKEYS h'))).toBe('a gone');
    expect(plain(nodes.client('n3', `COTERIE SESSION ${token}`).call('HKEYS h'))).toBe(fields);
  });

  it.each(['HSET h c 3', 'HGET h a', 'EXPIRE h 100', 'EXISTS h'])('still finds its field there after %s', line => {
    const nodes = new CrdtNodes();
    const token = tokenAfter(nodes, 'HSET h b 2');
    expect(plain(nodes.client('n3', `COTERIE SESSION ${token}`, line).call('HGET h b'))).toBe('2');
  });

  it('gets STALE while no reachable node has its fields', () => {
    const nodes = new CrdtNodes();
    const token = tokenAfter(nodes, 'HSET h b 2');
    nodes.disconnect('n3');
    expect(nodes.client('n3', `COTERIE SESSION ${token}`).call('HKEYS h')).toMatch(/^-STALE /);
  });

  it('gets STALE if the other nodes stop responding after reporting which fields differ', () => {
    const nodes = new CrdtNodes();
    const client = nodes.client('n3', `COTERIE SESSION ${tokenAfter(nodes, 'HSET h b 2')}`);
    let isSilent = false;
    nodes.lost = ({ to, bytes }) => {
      if (to !== 'n3' || bytes[0] === 0) return false;
      if (bytes[0] !== MessageType.differingFields) return isSilent;
      isSilent = true;
      return false;
    };
    expect(client.call('HKEYS h')).toMatch(/^-STALE /);
  });

  it('finds the fields of two tokens, which no node has together', () => {
    const nodes = new CrdtNodes();
    const tokens = ['n1', 'n2'].map(name =>
      whileDeaf(nodes, ['n1', 'n2', 'n3'], () => tokenOf(nodes.client(name, `HSET h ${name} 1`))),
    );
    expect(fieldsFor(resume(nodes, 'n2', ...tokens))).toBe('n1 n2');
  });

  it('finds its field where a later DEL has not seen it', () => {
    const nodes = new CrdtNodes();
    const token = whileDeaf(nodes, ['n2', 'n3'], () => tokenOf(nodes.client('n1', 'HSET h a 1')));
    whileDeaf(nodes, ['n1', 'n2', 'n3'], () => nodes.client('n3', 'SET h string', 'DEL h'));
    expect(resume(nodes, 'n3', token).call('EXISTS h')).toBe(':1');
  });
});

describe('when the node that has served a session is gone, the session', () => {
  it('gets STALE if only that node had a field, although the others have a later one', () => {
    expect(afterDeathOfOnlyCopy()).toMatch(STALE);
  });

  it('gets STALE if only that node had a deletion, although another shows the same', () => {
    expect(afterDeathOfOnlyDeletion()).toMatch(STALE);
  });

  it('gets what its new node has missed from the third one', () => {
    const nodes = new CrdtNodes();
    const token = tokenAfter(nodes, 'HSET h b 2', 'HDEL h gone');
    nodes.disconnect('n1');
    nodes.client('n3', 'HSET h other 1');
    expect(fieldsFor(resume(nodes, 'n3', token))).toBe('a b other');
  });

  it('continues with a token that it requested before its write reached a second owner', () => {
    const nodes = new CrdtNodes();
    const client = nodes.client('n1');
    client.send('HSET h a 1');
    const token = tokenOf(client).split(' ').at(-1)!;
    nodes.disconnect('n1');
    nodes.client('n3', 'HSET h other 1');
    expect(fieldsFor(resume(nodes, 'n3', token))).toBe('a other');
  });

  it('continues at a node that is no owner, although others have changed the key', () => {
    expect(afterDeathOfCoordinator()).toBe('a other');
  });

  it('continues at the last owner if that has the same fields, and only then', () => {
    const nodes = new CrdtNodes();
    const equal = tokenOf(nodes.client('n1', 'HSET h a 1 b 1', 'HDEL h b'));
    const ahead = whileDeaf(nodes, ['n3'], () => tokenOf(nodes.client('n1', 'HSET h c 1')));
    nodes.disconnect('n3');
    expect(fieldsFor(resume(nodes, 'n3', equal))).toBe('a');
    nodes.client('n3', 'HSET h later 1');
    expect(fieldsFor(resume(nodes, 'n3', ahead))).toMatch(STALE);
  });

  it('finds the field when the node is back with its disk, and relies on no other node for it', () => {
    const nodes = CrdtNodes.onDisks();
    const token = tokenWithUnsharedField(nodes);
    kill(nodes, 'n1');
    nodes.start('n1');
    nodes.advance(100);
    const again = whileDeaf(nodes, ['n2', 'n3'], () => {
      nodes.connect('n1');
      nodes.advance(1_000);
      return tokenOf(nodes.client('n1', 'HKEYS h'));
    });
    whileDeaf(nodes, ['n1'], () => expect(fieldsFor(resume(nodes, 'n3', again))).toMatch(STALE));
    expect(fieldsFor(resume(nodes, 'n2', token))).toBe('late own');
  });

  it('finds the field that the node has handed off when it left', SLOW, () => {
    const nodes = new CrdtNodes(4);
    const token = tokenWithUnsharedField(nodes);
    nodes.client('n1', 'HSET h other 1', 'COTERIE NODE LEAVE');
    nodes.advance(15_000);
    expect(nodes.nodes.get('n1')!.member.hasLeft).toBe(true);
    expect(fieldsFor(resume(nodes, 'n3', token))).toBe('late other own');
  });

  it('continues with what is left when the node is back without its memory', () => {
    const nodes = new CrdtNodes();
    const client = resume(nodes, 'n3', tokenWithUnsharedField(nodes));
    kill(nodes, 'n1');
    expect(fieldsFor(client)).toMatch(STALE);
    nodes.start('n1');
    nodes.connect('n1');
    nodes.advance(3_000);
    expect([fieldsFor(client), fieldsFor(client)]).toEqual([LOST, 'late']);
  });

  it('continues with what is left when the node is forgotten', () => {
    const nodes = new CrdtNodes();
    const client = resume(nodes, 'n3', tokenWithUnsharedField(nodes));
    kill(nodes, 'n1');
    expect(client.call('COTERIE NODE FORGET n1')).toBe('+OK');
    nodes.advance(15_000);
    expect([fieldsFor(client), fieldsFor(client)]).toEqual([LOST, 'late']);
  });
});

it('a planted bug is detected in these replies: a node that serves a session with whatever it has', () => {
  plant(SlotVectors.prototype, 'missingOf', { value: () => [] });
  expect([afterDeathOfOnlyCopy(), afterDeathOfOnlyDeletion()]).toEqual(['late', 'a']);
});
