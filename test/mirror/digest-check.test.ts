import { beforeEach, describe, expect, it } from 'vitest';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import type { Steps } from '../../src/lib/steps.ts';
import { MirrorKeyspace } from '../../src/mirror/mirror-keyspace.ts';
import { EVENTUAL, MIRROR } from '../dynamo/test-network.ts';
import { type Nodes, three } from '../node/test-nodes.ts';
import { CrdtNodes } from '../records/crdt/crdt-nodes.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { asker, DELTA, databaseOf, keyspaceOf, without } from './mirror-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
const { mergeDelta } = MirrorKeyspace.prototype;

let nodes: Nodes;

const onAll = (line: string): string[] => NAMES.map(name => asker(nodes, name)(line));
const mismatches = (name: string): number => databaseOf(nodes, name).digestCheck.mismatches;

/** Plants a bug: n3 drops the next change of a key that it receives, and advances its summary vector. */
function dropNextChangeOf(key: string): void {
  let isDropped = false;
  plant(MirrorKeyspace.prototype, 'mergeDelta', {
    value(this: MirrorKeyspace, ...[changes, ...rest]: Parameters<typeof mergeDelta>): Steps<void> {
      const drops = !isDropped && this === keyspaceOf(nodes, 'n3');
      const kept = changes.filter(change => !(drops && change.key.includes(key)));
      isDropped ||= kept.length < changes.length;
      return mergeDelta.call(this, kept, ...rest);
    },
  });
}

describe('Mirror replicas with the same writes', () => {
  beforeEach(() => {
    nodes = three({ keyspaces: [EVENTUAL, MIRROR] });
    asker(nodes, 'n1')('SET string old', 'INCR counter', 'HSET hash f v');
    nodes.advance(1_000);
  });

  it.each([
    ['SET fresh v', 'GET fresh'],
    ['SET string new', 'GET string'],
    ['DEL string', 'EXISTS string'],
    ['EXPIRE string 1000', 'EXPIRETIME string'],
    ['INCR counter', 'GET counter'],
    ['HSET hash g v', 'HLEN hash'],
  ])('heal and report a dropped %s', (write, read) => {
    dropNextChangeOf(write.split(' ')[1]!);
    asker(nodes, 'n1')(write);
    nodes.advance(600);
    const [expected, , before] = onAll(read);
    expect(before).not.toBe(expected);
    nodes.advance(12_000);
    expect(onAll(read)).toEqual(Array(3).fill(expected));
    expect(mismatches('n3')).toBeGreaterThan(0);
    expect(nodes.logged).toContainEqual(expect.stringMatching(/^n3: a mirror replica differs/));
  });

  it('heal while all nodes keep writing, and report nothing else', SLOW, () => {
    dropNextChangeOf('fresh');
    asker(nodes, 'n1')('SET fresh v');
    nodes.areSlow = true;
    const writers = NAMES.map(name => asker(nodes, name));
    const writeFor = (ms: number): void => {
      for (let i = 0; i < ms / 20; i++) {
        writers[i % 3]!([`SET k${i % 500} v PX ${1 + ((i * 37) % 20_000)}`, `DEL k${(i * 7) % 500}`][i % 2]!);
        nodes.advance(20);
      }
    };
    writeFor(30_000);
    expect(onAll('GET fresh')).toEqual(Array(3).fill('$1\r\nv\r\n'));
    const counts = NAMES.map(mismatches);
    writeFor(60_000);
    expect(NAMES.map(mismatches)).toEqual(counts);
  });

  it('pass on a counter reset whose write is below the base of the node that relays it', SLOW, () => {
    const [first, second, third] = NAMES.map(name => asker(nodes, name));
    nodes.lost = without('n1n2', 'n2n3');
    third!('INCRBY c 5');
    nodes.advance(1_000);
    nodes.lost = without('n1n2', 'n1n3', 'n2n3');
    first!('SET c 100');
    nodes.advance(20);
    second!('SET c 200');
    nodes.lost = without('n1n2', 'n1n3');
    nodes.advance(20_000);
    // n1 learns everything and raises its base, while it sends nothing.
    nodes.lost = ({ from, bytes }) => from === 'n1' && bytes[0] === MessageType.mirror && bytes[2] === DELTA;
    nodes.advance(12_000);
    expect(keyspaceOf(nodes, 'n1').summary.entries.size).toBe(0);
    nodes.lost = without('n1n3');
    nodes.advance(20_000);
    expect(onAll('GET c')).toEqual(Array(3).fill('$3\r\n200\r\n'));
    expect(NAMES.map(mismatches)).toEqual([0, 0, 0]);
  });
});

it('Mirror replicas agree on the TTL of a partly flushed counter after the node that relayed it is lost', SLOW, () => {
  const cluster = new CrdtNodes();
  const passOnly = (link: string): void => {
    cluster.lost = ({ from, to, bytes }) => bytes[0] === MessageType.mirror && bytes[2] === DELTA && from + to !== link;
    cluster.advance(8_000);
  };
  cluster.lost = without('n1n2', 'n1n3', 'n2n3');
  for (const [name, line] of [
    ['n3', 'INCR c'],
    ['n1', 'FLUSHDB'],
    ['n2', 'INCR c'],
    ['n2', 'EXPIRE c 1000'],
  ] as const) {
    cluster.at(name, 2).send(line);
    cluster.advance(20);
  }
  passOnly('n2n3');
  passOnly('n3n1');
  cluster.crash('n3');
  const [kept, ...others] = cluster.replies(2, 'EXPIRETIME c');
  expect([kept === ':-1', others]).toEqual([false, []]);
  cluster.lost = () => false;
  cluster.advance(20_000);
  expect(cluster.replies(2, 'EXPIRETIME c')).toEqual([kept]);
});
