import { describe, expect, it } from 'vitest';
import { LinkedNodes } from '../../node/linked-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { groupSeenBy, lastIndex, StrongClient, threeStrong, waiting } from '../strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];

const entry = (id: string): string => `*2\r\n$3\r\n${id}\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n`;
const entries = (key: string, ...ids: readonly string[]): string =>
  `*1\r\n*2\r\n$${key.length}\r\n${key}\r\n*${ids.length}\r\n${ids.map(entry).join('')}`;

describe('Clients blocked on a stream', () => {
  it('each get all entries after the ID that they specify', () => {
    const nodes = threeStrong();
    const producer = new StrongClient(nodes, 'n2');
    producer.call('XADD s 1-1 f v');
    const late = waiting(nodes, 'n1', 'XREAD BLOCK 0 STREAMS s 1-2');
    const clients = NAMES.map(name => waiting(nodes, name, 'XREAD BLOCK 0 STREAMS none s 0 $'));
    producer.call('XADD s 1-2 f v');
    for (const client of clients) expect(client.replies()).toBe(entries('s', '1-2'));
    expect(late.replies()).toBe('');
    producer.call('XADD s 1-3 f v');
    expect(late.replies()).toBe(entries('s', '1-3'));
  });

  it('are served by the lowest ID if they name it twice', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n1');
    client.call('XADD s 1-1 f v');
    for (const ids of ['0 $', '$ 0']) expect(client.call(`XREAD BLOCK 0 STREAMS s s ${ids}`)).toBe(entries('s', '1-1'));
  });

  it('miss no entry that arrives during a leader change', () => {
    const nodes = threeStrong();
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const [first, second] = NAMES.filter(name => name !== leader);
    const producer = new StrongClient(nodes, second!);
    producer.call('XADD s 1-1 f v');
    const client = waiting(nodes, first!, 'XREAD BLOCK 0 STREAMS s $');
    nodes.kill(leader);
    nodes.advance(3_000);
    producer.call('XADD s 1-2 f v');
    expect(client.replies()).toBe(entries('s', '1-2'));
  });

  it('get nothing when they time out, and only a consumer, whose seen time changes, leaves an entry in the log', () => {
    const nodes = threeStrong();
    new StrongClient(nodes, 'n1').call('XGROUP CREATE s g $ MKSTREAM');
    const before = lastIndex(nodes);
    for (const command of ['XREAD BLOCK 500 STREAMS s $', 'XREADGROUP GROUP g c BLOCK 500 STREAMS s >']) {
      const client = waiting(nodes, 'n3', command);
      nodes.advance(600);
      expect(client.replies()).toBe('*-1\r\n');
    }
    expect(lastIndex(nodes)).toBe(before + 1);
  });

  it('get each entry once if they share a group, longest-waiting client first', () => {
    const nodes = threeStrong();
    const producer = new StrongClient(nodes, 'n2');
    for (const group of ['g', 'h']) producer.call(`XGROUP CREATE s ${group} $ MKSTREAM`);
    const clients = [...NAMES, ...NAMES].map((name, i) =>
      waiting(nodes, name, `XREADGROUP GROUP g c${i} COUNT 1 BLOCK 0 STREAMS s >`),
    );
    const other = waiting(nodes, 'n1', 'XREADGROUP GROUP h c COUNT 1 BLOCK 0 STREAMS s >');
    for (const [i, client] of clients.entries()) {
      producer.call(`XADD s 1-${i + 1} f v`);
      expect(client.replies()).toBe(entries('s', `1-${i + 1}`));
    }
    expect(other.replies()).toBe(entries('s', '1-1'));
    const idle = NAMES.map(name => waiting(nodes, name, 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >'));
    const before = lastIndex(nodes);
    producer.call('XADD s 1-7 f v');
    expect(idle.map(client => client.replies())).toEqual([entries('s', '1-7'), '', '']);
    // The entry, and one command that has read it.
    expect(lastIndex(nodes)).toBe(before + 2);
  });

  it('are not overtaken by a producer that pipelines an XREADGROUP after its XADD', () => {
    const nodes = new LinkedNodes();
    nodes.defersSoon = true;
    const producer = nodes.client('n1', 'SELECT 3', 'XGROUP CREATE s g $ MKSTREAM');
    const consumer = waiting(nodes, 'n1', 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >');
    expect(producer.pipeline(['XADD s 1-1 f v', 'XREADGROUP GROUP g p STREAMS s >'])).toBe('$3 1-1 *-1');
    expect(consumer.replies()).toBe(entries('s', '1-1'));
  });

  it('are notified when their group or their stream is deleted', SLOW, () => {
    for (const command of ['XGROUP DESTROY s g', 'DEL s', 'SET s v', 'RENAME s t', 'FLUSHDB']) {
      const nodes = threeStrong();
      const other = new StrongClient(nodes, 'n2');
      other.call('XGROUP CREATE s g $ MKSTREAM');
      const client = waiting(nodes, 'n1', 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >');
      other.call(command);
      expect(client.replies()).toMatch(command.startsWith('SET') ? /^-WRONGTYPE / : /^-NOGROUP /);
    }
  });

  it("do not block when reading the consumer's history", () => {
    const client = new StrongClient(threeStrong(), 'n1');
    client.call('XGROUP CREATE s g $ MKSTREAM');
    expect(client.call('XREADGROUP GROUP g c BLOCK 0 STREAMS s 0')).toBe('*1\r\n*2\r\n$1\r\ns\r\n*0\r\n');
    expect(client.call('XREAD BLOCK 0 STREAMS s x')).toMatch(/^-ERR Invalid stream ID/);
  });
});
