import { describe, expect, it, vi } from 'vitest';
import { RingFreshness } from '../../../src/dynamo/keyspace/ring-freshness.ts';
import type { KeyedDatabase } from '../../../src/engine/database.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { CrdtNodes } from '../../records/crdt/crdt-nodes.ts';

const REPAIR: readonly number[] = [MessageType.syncOpen, MessageType.hint];

/** Each way of being away. `meanwhile` runs on the other nodes. Afterwards n3 is back, and nothing has repaired it. */
const ABSENCES: Record<string, (nodes: CrdtNodes, meanwhile: () => void) => void> = {
  partition(nodes, meanwhile) {
    nodes.disconnect('n3');
    meanwhile();
    nodes.connect('n3');
    nodes.lost = ({ bytes }) => REPAIR.includes(bytes[0]!);
    nodes.advance(500);
  },
  stall(nodes, meanwhile) {
    const frozen = nodes.node('n3');
    nodes.lost = ({ to, bytes }) => to === 'n3' && bytes[0] !== MessageType.control;
    const tick = vi.spyOn(frozen, 'tick').mockImplementation(() => {});
    meanwhile();
    tick.mockRestore();
    nodes.lost = ({ bytes }) => REPAIR.includes(bytes[0]!);
  },
};

const isCatchingUp = (nodes: CrdtNodes): readonly string[] =>
  [...nodes.nodes.keys()].filter(name => (nodes.node(name).cluster!.databaseOf(0) as KeyedDatabase).isCatchingUp);

describe.each(Object.entries(ABSENCES))('an owner that returns from a %s', (_, beAway) => {
  function afterAbsence(): CrdtNodes {
    const nodes = new CrdtNodes();
    const client = nodes.at('n1', 0);
    client.pipeline(['HSET session seen 1', 'SADD roles reader', 'INCR usage', 'PEXPIRE usage 1000', 'INCR reset']);
    beAway(nodes, () => {
      client.pipeline(['HSET session user ann', 'SADD roles admin', 'INCR usage', 'EXPIRE usage 900', 'INCR reset']);
      nodes.advance(2_000);
    });
    return nodes;
  }

  function decideAtN3(nodes: CrdtNodes): readonly string[] {
    const replies = nodes.at('n3', 0).pipeline(['DEL session', 'SREM roles admin', 'INCR usage', 'SET reset 0']);
    nodes.lost = () => false;
    nodes.advance(15_000);
    const reads = ['EXISTS session', 'SMEMBERS roles', 'GET usage', 'PERSIST usage', 'GET reset'];
    return [replies, ...reads.map(line => nodes.replies(0, line)[0]!)];
  }

  const RIGHT = [':1 :1 :3 +OK', ':0', 'reader', '3', ':1', '0'];

  it('reads the other owners before it decides', () => {
    expect(decideAtN3(afterAbsence())).toEqual(RIGHT);
  });

  it('would otherwise act on stale data', () => {
    vi.spyOn(RingFreshness.prototype, 'ownersToRead').mockReturnValue('none');
    expect(decideAtN3(afterAbsence())).not.toEqual(RIGHT);
  });

  it('is the only node that is not ready, until anti-entropy has merged the others', () => {
    const nodes = afterAbsence();
    expect(isCatchingUp(nodes)).toEqual(['n3']);
    nodes.lost = () => false;
    nodes.advance(1_500);
    expect(isCatchingUp(nodes)).toEqual([]);
    const sent = nodes.bytesSentBy(() => expect(nodes.at('n3', 0).call('PERSIST reset')).toBe(':0'));
    expect(sent).toBe(0);
  });

  it('becomes ready if the others refuse anti-entropy, and keeps reading them', () => {
    const nodes = afterAbsence();
    nodes.advance(5_000);
    expect(isCatchingUp(nodes)).toEqual([]);
    expect(decideAtN3(nodes)).toEqual(RIGHT);
  });
});

it('an owner that reaches no other decides alone, and stays ready', () => {
  const nodes = new CrdtNodes();
  nodes.disconnect('n3');
  nodes.advance(2_000);
  expect([nodes.at('n3', 0).call('INCR hits'), isCatchingUp(nodes)]).toEqual([':1', []]);
});
