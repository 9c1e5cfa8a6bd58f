import { describe, expect, it } from 'vitest';
import { DEFAULT_REPLICATION_LIMITS } from '../../../src/node/options/node-options.ts';
import { StrongClient, threeStrong } from '../../strong/strong-nodes.ts';
import { client, Nodes, three } from '../test-nodes.ts';

const { requestTimeoutMs } = DEFAULT_REPLICATION_LIMITS;

/** Clients with the ids 1, 2 … at these nodes. */
function clientsAt(nodes: Nodes, ...names: string[]) {
  return names.map((name, i) => {
    const { execute, output, session } = client(nodes.nodes.get(name)!, i + 1);
    const run = (line: string): string => {
      execute(line);
      nodes.settle();
      session.sendMessages(Number.POSITIVE_INFINITY);
      return output().replaceAll('\r\n', ' ').trim();
    };
    return { execute, output, run, session };
  });
}

const idsIn = (list: string): string[] => list.match(/\bid=\d+/g) ?? [];

describe('PUBSUB', () => {
  it('counts the subscribers of all nodes', () => {
    const nodes = three();
    const clients = clientsAt(nodes, 'n1', 'n2', 'n3');
    for (const each of clients) each.run('HELLO 3');
    for (const each of clients) each.run('SUBSCRIBE news');
    clients[1]!.run('SSUBSCRIBE news');
    for (const each of clients) {
      expect(each.run('PUBSUB NUMSUB news other news')).toBe('*6 $4 news :3 $5 other :0 $4 news :3');
      expect(each.run('PUBSUB SHARDNUMSUB news')).toBe('*2 $4 news :1');
    }
  });

  it('counts a subscriber as soon as its node has answered SUBSCRIBE', () => {
    const nodes = three();
    const [subscriber, asking] = clientsAt(nodes, 'n2', 'n1');
    nodes.areSlow = true;
    subscriber!.execute('SUBSCRIBE news');
    while (!subscriber!.output().includes('subscribe')) nodes.settle();
    asking!.execute('PUBSUB NUMSUB news');
    nodes.advance(100);
    expect(asking!.output()).toBe('*2\r\n$4\r\nnews\r\n:1\r\n');
  });

  it('lists each channel and counts each pattern once, however many nodes have subscribers', () => {
    const nodes = three();
    const [first, second, asking] = clientsAt(nodes, 'n1', 'n2', 'n3');
    first!.run('SUBSCRIBE a b \xff');
    second!.run('SUBSCRIBE b c');
    for (const each of [first!, second!]) each.run('PSUBSCRIBE p*');
    second!.run('PSUBSCRIBE q*');
    expect(asking!.run('PUBSUB CHANNELS ?')).toBe('*3 $1 a $1 b $1 c');
    expect(asking!.run('PUBSUB CHANNELS')).toMatch(/^\*4 /);
    expect(asking!.run('PUBSUB SHARDCHANNELS')).toBe('*0');
    expect(asking!.run('PUBSUB NUMPAT')).toBe(':2');
  });

  it('reports on thousands of channels', () => {
    const nodes = three();
    const [subscriber, asking] = clientsAt(nodes, 'n2', 'n1');
    const channels = Array.from({ length: 2_500 }, (_, i) => `c${i}`);
    subscriber!.run(`SUBSCRIBE ${channels.join(' ')}`);
    asking!.execute(`PUBSUB NUMSUB ${channels.join(' ')} none`);
    for (let turn = 0; turn < 3; turn++) {
      nodes.settle();
      asking!.session.resume();
    }
    const counts = asking!.output().match(/:\d/g);
    expect(counts).toEqual([...channels.map(() => ':1'), ':0']);
    expect(asking!.run('PUBSUB CHANNELS c?')).toMatch(/^\*10 /);
  });
});

describe('CLIENT', () => {
  it('LIST shows the clients of all nodes, or those of a type, or those with these ids', () => {
    const nodes = three();
    const clients = clientsAt(nodes, 'n3', 'n2', 'n1', 'n1');
    clients[1]!.run('SUBSCRIBE news');
    const asking = clients[2]!;
    expect(idsIn(asking.run('CLIENT LIST'))).toEqual(['id=1', 'id=2', 'id=3', 'id=4']);
    expect(idsIn(asking.run('CLIENT LIST TYPE pubsub'))).toEqual(['id=2']);
    expect(idsIn(asking.run('CLIENT LIST ID 4 1 9 4'))).toEqual(['id=4', 'id=1']);
  });

  it('KILL disconnects clients of other nodes, and counts them', () => {
    const nodes = three();
    const clients = clientsAt(nodes, 'n1', 'n2', 'n3', 'n3');
    const asking = clients[0]!;
    const closed = () => clients.map(({ session }) => session.connection.isClosed);
    expect(asking.run('CLIENT KILL ID 2')).toBe(':1');
    expect(closed()).toEqual([false, true, false, false]);
    expect(asking.run('CLIENT KILL TYPE pubsub')).toBe(':0');
    expect(asking.run('CLIENT KILL ADDR c:1 LADDR n:1 TYPE normal')).toBe(':2');
    expect(closed()).toEqual([false, true, true, true]);
    expect(asking.run('CLIENT KILL c:2')).toBe('-ERR No such client');
  });

  it('UNBLOCK unblocks a client of another node', () => {
    const nodes = threeStrong();
    const [timed, failed, other] = ['n1', 'n3', 'n2'].map(name => new StrongClient(nodes, name));
    for (const client of [timed!, failed!]) expect(client.call('BLPOP jobs 0')).toBe('');
    expect(other!.call(`CLIENT UNBLOCK ${timed!.session.connection.id}`)).toBe(':1\r\n');
    expect(other!.call(`CLIENT UNBLOCK ${failed!.session.connection.id} ERROR`)).toBe(':1\r\n');
    expect(timed!.replies()).toBe('*-1\r\n');
    expect(failed!.replies()).toBe('-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n');
  });

  it('ID begins at another number in each process, so no two clients of a cluster have the same', () => {
    const nodes = three();
    const first = [...nodes.nodes.values()].map(({ firstClientId }) => firstClientId);
    expect(new Set(first).size).toBe(3);
    for (const id of first) expect(id > 0 && id <= 2 ** 52).toBe(true);
  });
});

describe('A cluster-wide query', () => {
  it('completes without an unresponsive node after request-timeout, and at once when the node is gone', () => {
    const nodes = three();
    const [asking] = clientsAt(nodes, 'n1', 'n2', 'n3');
    nodes.lost = ({ to }) => to === 'n3';
    asking!.execute('CLIENT LIST');
    nodes.settle();
    nodes.advance(requestTimeoutMs - 20);
    expect(asking!.output()).toBe('');
    nodes.advance(20);
    expect(idsIn(asking!.output())).toEqual(['id=1', 'id=2']);
    nodes.nodes.get('n1')!.linkDown('n3');
    expect(idsIn(asking!.run('CLIENT LIST'))).toEqual(['id=1', 'id=2']);
  });

  it('includes a busy node that is suspected to be dead', () => {
    const nodes = three();
    const [asking] = clientsAt(nodes, 'n1', 'n2', 'n3');
    nodes.hold(({ to }) => to === 'n3');
    nodes.nodes.get('n1')!.cluster!.peerOf('n3')!.suspect = true;
    expect(asking!.run('CLIENT LIST')).toBe('');
    nodes.advance(200);
    nodes.releaseSome();
    expect(idsIn(asking!.output())).toEqual(['id=1', 'id=2', 'id=3']);
  });

  it('is answered locally by a node that has no cluster yet', () => {
    const nodes = new Nodes();
    nodes.add('n1');
    const [asking] = clientsAt(nodes, 'n1');
    expect(idsIn(asking!.run('CLIENT LIST'))).toEqual(['id=1']);
    expect(asking!.run('PUBSUB NUMSUB a')).toBe('*2 $1 a :0');
  });

  it('is answered in chunks of a thousand, one per event-loop iteration, and no short chunk overtakes a long one', () => {
    const nodes = three();
    nodes.longLaneIsSlow = true;
    for (let id = 10; id < 3_110; id++) client(nodes.nodes.get('n2')!, id);
    const sizes: number[] = [];
    nodes.lost = ({ from, to, bytes }) => {
      if (from === 'n2' && to === 'n1') sizes.push(bytes.toString('latin1').match(/\bid=/g)?.length ?? 0);
      return false;
    };
    const [asking] = clientsAt(nodes, 'n1');
    expect(idsIn(asking!.run('CLIENT LIST'))).toHaveLength(3_101);
    expect(sizes.filter(size => size > 0)).toEqual([1_000, 1_000, 1_000, 100]);
  });

  it('is refused while a thousand such commands wait', () => {
    const nodes = three();
    nodes.lost = () => true;
    const clients = clientsAt(nodes, ...new Array<string>(1_001).fill('n1'));
    for (const each of clients) each.execute('PUBSUB NUMSUB a');
    expect(clients.map(({ output }) => output()).filter(reply => reply !== '')).toEqual([
      '-UNAVAILABLE 1000 such commands are running\r\n',
    ]);
  });
});
