import { afterEach, describe, expect, it, vi } from 'vitest';
import { SLOW } from '../support/long.ts';
import { groupSeenBy, StrongClient, threeStrong, waiting } from './strong-nodes.ts';

afterEach(() => void vi.restoreAllMocks());

/** Three voters with a stream whose only entry is pending. */
function withPendingEntry() {
  const nodes = threeStrong();
  const client = new StrongClient(nodes, 'n1');
  for (const line of ['XADD s 1-1 f v', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g first STREAMS s >'])
    client.call(line);
  return { nodes, client, block: (line: string) => waiting(nodes, 'n2', line) };
}

const CLAIM = 'XREADGROUP GROUP g second BLOCK 0 CLAIM 20000 STREAMS s >';

describe('A client that blocks with CLAIM', () => {
  it('gets an entry once it has been idle for long enough, and writes nothing meanwhile', () => {
    const { nodes, block } = withPendingEntry();
    const [first, second] = [block(CLAIM), block(CLAIM)];
    const { lastEntry } = groupSeenBy(nodes, 'n1');
    nodes.advance(18_000);
    expect([first.replies(), groupSeenBy(nodes, 'n1').lastEntry]).toEqual(['', lastEntry]);
    nodes.advance(2_000);
    expect([first.replies(), second.replies()]).toEqual([expect.stringMatching(/1-1.*:200\d\d\r\n:1\r\n$/s), '']);
  });

  it("is not woken early by a wall clock that is ahead of the log's", () => {
    const { nodes, block } = withPendingEntry();
    for (const name of nodes.nodes.keys()) nodes.wallOffsetsMs.set(name, 45);
    const blocked = block('XREADGROUP GROUP g second BLOCK 0 CLAIM 2030 STREAMS s >');
    const { index } = groupSeenBy(nodes, 'n1').lastEntry!;
    // Time must pass during a loop of futile attempts, or that would never end.
    nodes.msALook = 0.001;
    nodes.advance(3_000);
    expect(blocked.replies()).toContain('1-1');
    expect(groupSeenBy(nodes, 'n1').lastEntry!.index).toBe(index + 1);
  });

  it('gets a released entry at once, although a client without CLAIM has waited for longer', () => {
    const { client, block } = withPendingEntry();
    const [plain, claiming] = [block('XREADGROUP GROUP g third BLOCK 0 STREAMS s >'), block(CLAIM)];
    client.call('XNACK s g FAIL IDS 1 1-1');
    expect([plain.replies(), claiming.replies()]).toEqual(['', expect.stringContaining('1-1')]);
  });

  it('is not woken again and again by a pending entry that was deleted', () => {
    const { nodes, client, block } = withPendingEntry();
    client.call('XNACK s g FAIL IDS 1 1-1');
    client.call('XDEL s 1-1');
    block(CLAIM);
    const { lastEntry } = groupSeenBy(nodes, 'n1');
    nodes.advance(2_000);
    expect(groupSeenBy(nodes, 'n1').lastEntry).toEqual(lastEntry);
  });
});

it('XREAD with + blocks until an empty stream has an entry', () => {
  const { client, block } = withPendingEntry();
  const reader = block('XREAD BLOCK 0 STREAMS empty +');
  client.call('XADD empty 7-7 f v');
  expect(reader.replies()).toContain('7-7');
});

describe('An idempotent XADD', () => {
  it('is a duplicate through any node, until its duration has passed', () => {
    const { nodes, client } = withPendingEntry();
    client.call('XCFGSET s IDMP-DURATION 2');
    const id = client.call('XADD s IDMP p i * f v');
    expect(new StrongClient(nodes, 'n3').call('XADD s IDMP p i * f v')).toBe(id);
    nodes.advance(2_000);
    expect(client.call('XINFO STREAM s')).toMatch(/pids-tracked\r\n:0.*iids-tracked\r\n:0/s);
    expect(client.call('XADD s IDMP p i * f v')).not.toBe(id);
  });

  it('frees the messages of producers that have gone', SLOW, () => {
    const { client } = withPendingEntry();
    client.call('XCFGSET s IDMP-DURATION 1');
    for (let i = 0; i < 50; i++) client.call(`XADD s IDMP producer${i} i * f v`);
    expect(client.call('DUMP s').match(/producer/g)!.length).toBeLessThan(12);
  });
});

it('CLIENT KILL MAXAGE disconnects the older clients of all nodes', () => {
  const nodes = threeStrong();
  new StrongClient(nodes, 'n2').call('PING');
  nodes.advance(3_000);
  new StrongClient(nodes, 'n3').call('PING');
  expect(new StrongClient(nodes, 'n1').call('CLIENT KILL MAXAGE 2')).toBe(':1\r\n');
});
