import { describe, expect, it } from 'vitest';
import { type Contested, decideContested } from '../../../src/dynamo/coordinator/contested-write.ts';
import { WriteQuorum } from '../../../src/dynamo/keyspace/write-quorum.ts';
import { between, only, QUORUM, read, TestNetwork } from '../test-network.ts';

const [SELF, N2, N3, REMOTE] = [1, 2, 4, 8];

/** A write of three replicas at W=2, which its coordinator has stored. */
const decide = (known: Partial<Contested>, excluded = 0) =>
  decideContested(new WriteQuorum(2, undefined, excluded), {
    writers: SELF | N2 | N3,
    self: SELF,
    acknowledged: SELF,
    behind: 0,
    overtaken: 0,
    unreached: 0,
    wasRead: false,
    wasRetransmitted: false,
    ...known,
  });

describe('A write that has met a newer version', () => {
  it.each([
    ['is restamped if no read has queried its coordinator', { behind: N2 }, 'restamp'],
    ['waits if it was read, and another replica may have it', { behind: N2, wasRead: true }, 'wait'],
    ['is restamped if no other replica has ever had it', { behind: N2 | N3, wasRead: true }, 'restamp'],
    ['is restamped if the others were unreachable', { behind: N2, unreached: N3, wasRead: true }, 'restamp'],
    ['waits for the last replica if another may have had it', { overtaken: N2 }, 'wait'],
    ['fails if it may have been seen and replaced', { overtaken: N2 | N3 }, 'fail'],
    ['fails if a reader may have found it on two replicas', { behind: N2, overtaken: N3, wasRead: true }, 'fail'],
    ['fails if a holder may have passed it to an unreachable replica', { overtaken: N2, unreached: N3 }, 'fail'],
    ['is restamped even after a retransmission', { behind: N2, wasRetransmitted: true }, 'restamp'],
  ] as const)('%s', (_, known, decision) => {
    expect(decide(known)).toBe(decision);
  });

  it.each([
    ['is restamped before its first retransmission', { behind: N2 }, 'restamp'],
    ['waits after it', { behind: N2, wasRetransmitted: true }, 'wait'],
    ['fails after it if no replica is left', { behind: N2 | N3, wasRetransmitted: true }, 'fail'],
  ] as const)('at a local level %s', (_, known, decision) => {
    expect(decide(known, REMOTE)).toBe(decision);
  });
});

describe('An unacknowledged write that was read and then replaced', () => {
  const threeNodes = (): TestNetwork =>
    new TestNetwork({ nodes: 3, keyspaces: [{ ...QUORUM, readRepair: 'blocking' }] });

  function readAt(network: TestNetwork, name: string): unknown {
    const outcome = network.get(name, 'k');
    network.advance(60);
    return only(outcome);
  }

  it('does not come back if its reader was a replica that its coordinator cannot reach', () => {
    const network = threeNodes();
    network.cut('n1', 'n3');
    network.lost = between('n2', 'n1', 'replicated');
    const first = network.set('n1', 'k', 'first');
    network.settle();
    expect(readAt(network, 'n3')).toEqual(read('first'));
    network.store('n3', 'k', 'second');
    network.lost = () => false;
    network.advance(200);
    expect(readAt(network, 'n3')).toEqual(read('second'));
    expect(only(first).status).toBe('unavailable');
  });

  it('does not come back if its coordinator has only acknowledged the read repair', () => {
    const network = threeNodes();
    const lost = [between('n2', 'n1', 'replicated'), between('n2', 'n1', 'read'), between('n1', 'n3')];
    const repairOfN3 = between('n2', 'n3', 'replicate');
    network.lost = message => repairOfN3(message) || lost.some(matches => matches(message));
    network.store('n1', 'k', 'first');
    expect(readAt(network, 'n2')).toEqual(read('first'));
    network.lost = message => lost.some(matches => matches(message));
    network.store('n2', 'k', 'second');
    network.lost = between('n2', 'n1', 'replicated');
    network.advance(200);
    expect(readAt(network, 'n2')).toEqual(read('second'));
  });
});

it('A write that no other replica has held is restamped, even among the first writes of a cluster', () => {
  const network = new TestNetwork({ nodes: 3, keyspaces: [QUORUM] });
  network.advance(60);
  network.lost = () => true;
  const first = network.set('n1', 'k', 'first');
  network.settle();
  network.lost = () => false;
  // Its version vector covers the first write, which the other replicas get only by retransmission.
  network.set('n1', 'k', 'second');
  network.advance(200);
  expect(only(first).status).toBe('written');
});
