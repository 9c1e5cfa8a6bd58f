import { describe, expect, it, vi } from 'vitest';
import { WorkingMemory } from '../../../src/lib/working-memory.ts';
import { ReplyMemory } from '../../../src/node/connection/reply-memory.ts';
import { RequestMemory } from '../../../src/node/connection/request-memory.ts';
import { LinkedNodes } from '../linked-nodes.ts';

const MIB = 1 << 20;
const LIMITS = { totalBytes: 8 * MIB, heapBytes: MIB };

function peer(backlogBytes = 0) {
  return { backlogBytes, transferredBytes: 0, waitsForNode: false, wake: vi.fn(), disconnect: vi.fn() };
}

describe('When requests fill their share', () => {
  function twoInLine() {
    const [memory, first, second] = [new RequestMemory(new WorkingMemory(LIMITS)), peer(), peer()];
    memory.bufferedBytes = 2 * MIB;
    expect([first, second].map(each => memory.mayRead(each, MIB))).toEqual([true, false]);
    return { memory, first, second };
  }

  it('large ones take turns, each after the reply to the last, and small ones pass', () => {
    const { memory, first, second } = twoInLine();
    [memory.bufferedBytes, memory.inFlightBytes] = [MIB, MIB];
    expect([memory.mayRead(first, 100), memory.mayStart(0), memory.mayRead(second, MIB)]).toEqual([true, true, false]);
    memory.inFlightBytes = 0;
    second.wake.mockClear();
    memory.tick(0);
    expect(second.wake).toHaveBeenCalled();
    expect(memory.mayRead(second, MIB)).toBe(true);
  });

  it.each([
    ['keeps its turn while it sends', 100_000, 0],
    ['is disconnected if it stalls', 1, 1],
  ])('a client %s', (_, bytesPerSecond, disconnects) => {
    const { memory, first } = twoInLine();
    for (let ms = 0; ms <= 5_000; ms += 1_000, first.transferredBytes += bytesPerSecond) memory.tick(ms);
    expect(first.disconnect).toHaveBeenCalledTimes(disconnects);
  });
});

describe('Unread replies', () => {
  it('of one client never pause the others', () => {
    const memory = new ReplyMemory(new WorkingMemory(LIMITS));
    memory.countReplies(100 * MIB, 0);
    expect([memory.isFull, memory.backlogLimit(MIB)]).toEqual([false, 64 << 10]);
  });

  it('of several pause all for a second, and then the largest lose their connections', () => {
    const memory = new ReplyMemory(new WorkingMemory(LIMITS));
    const readers = [1, 3, 0, 1].map(mib => peer(mib * MIB));
    const disconnectsAt = (ms: number): readonly number[] => {
      memory.tick(ms);
      return readers.map(({ disconnect }) => disconnect.mock.calls.length);
    };
    for (const reader of readers) memory.readers.add(reader);
    for (const { backlogBytes } of readers) memory.countReplies(backlogBytes, 0);
    expect([memory.isFull, ...disconnectsAt(0)]).toEqual([true, 0, 0, 0, 0]);
    expect(disconnectsAt(1_000)).toEqual([0, 1, 0, 0]);
    memory.countReplies(0, 3 * MIB);
    readers[2]!.wake.mockClear();
    memory.tick(1_020);
    expect([memory.isFull, readers[2]!.wake.mock.calls.length]).toEqual([false, 1]);
  });
});

it.each([
  [3, 'SET k', /^-OOM .* 13 MiB of working memory/],
  [3, 'HSET k field', /^-OOM .* 13 MiB of working memory/],
  [3, 'ECHO', /^\$524288/],
  [1, 'SET k', /^\+OK/],
])('With %i nodes, %s of a sixteenth of the working memory in database 0 gives %s', (count, command, reply) => {
  const nodes = new LinkedNodes({}, undefined, count);
  nodes.nodes.get('n1')!.workingMemory.limits = LIMITS;
  expect(nodes.client('n1').call(`${command} ${'x'.repeat(MIB / 2)}`)).toMatch(reply);
});

it('The values of a write to database 0 of a cluster count together', () => {
  const nodes = new LinkedNodes({}, undefined, 3);
  nodes.nodes.get('n1')!.workingMemory.limits = LIMITS;
  const value = 'x'.repeat(MIB / 4);
  expect(nodes.client('n1').call(`MSET a ${value} b ${value}`)).toMatch(/^-OOM .* 13 MiB of working memory/);
});

describe('The state of a connection', () => {
  function smallNode() {
    const nodes = new LinkedNodes();
    const node = nodes.nodes.get('n1')!;
    node.workingMemory.limits = LIMITS;
    const usedBytes = (): number => {
      nodes.advance(200);
      return node.workingMemory.usedBytes;
    };
    return { nodes, node, usedBytes, client: nodes.client('n1', 'HELLO 3', 'SELECT 3') };
  }

  /** Commands with a thousand different names each. */
  function lines(command: string, count: number): readonly string[] {
    const namesOf = (line: number): string => Array.from({ length: 1_000 }, (_, i) => `${line}:${i}`).join(' ');
    return Array.from({ length: count }, (_, line) => `${command} ${namesOf(line)}`);
  }

  it.each([
    ['a transaction', ['MULTI', ...lines('DEL', 12), 'EXEC'], /-OOM .*-EXECABORT/],
    ['watched keys', [...lines('WATCH', 4), 'MULTI', 'EXEC'], /-OOM .*-EXECABORT/],
    ['subscriptions', lines('SUBSCRIBE', 2), /-OOM this node has 1000 subscriptions/],
    ['tracked keys', ['CLIENT TRACKING ON', ...lines('MGET', 2)], /invalidate/],
  ])('is limited: %s', (_, commands, expected) => {
    expect(smallNode().client.pipeline(commands)).toMatch(expected);
  });

  it.each([
    ['MULTI', 'DEL', 'EXEC'],
    ['MULTI', 'DEL', 'DISCARD'],
    ['MULTI', 'DEL', 'RESET'],
    ['PING', 'WATCH', 'UNWATCH'],
    ['PING', 'SUBSCRIBE', 'UNSUBSCRIBE'],
    ['CLIENT TRACKING ON', 'MGET', 'CLIENT TRACKING OFF'],
  ])('after %s and %s is released by %s, or by a disconnect', (first, command, last) => {
    const { node, client, usedBytes } = smallNode();
    for (const end of [() => client.call(last), () => node.clients.close(client.id)]) {
      client.pipeline([first, ...lines(command, 1)]);
      expect(usedBytes()).toBeGreaterThan(100_000);
      end();
      expect(usedBytes()).toBe(0);
    }
  });

  it('includes a queued message only once for all its subscribers', () => {
    const { nodes, client, usedBytes } = smallNode();
    const subscribers = [1, 2, 3].map(() => nodes.client('n1', 'SUBSCRIBE c'));
    const before = usedBytes();
    client.call(`PUBLISH c ${'x'.repeat(10_000)}`);
    for (const subscriber of subscribers) {
      expect(usedBytes() - before).toBeCloseTo(10_000, -3);
      subscriber.received();
    }
    expect(usedBytes()).toBe(before);
  });
});
