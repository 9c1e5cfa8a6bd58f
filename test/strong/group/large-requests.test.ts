import { describe, expect, it } from 'vitest';
import { bytesOf, type Request } from '../../../src/engine-host/strong-request.ts';
import { DEFAULT_BUS_LIMITS } from '../../../src/io/bus/limits.ts';
import { NO_WORKING_LIMITS } from '../../../src/lib/working-memory.ts';
import { SINCE } from '../../../src/protocol/redis/log-version.ts';
import { SimulatedDisk } from '../../../src/sim/disk/simulated-disk.ts';
import { encodeBatch, encodeLargeBatch } from '../../../src/strong/machine/requests/batch.ts';
import { MAX_ENTRY_BYTES, sizeErrorOf } from '../../../src/strong/member/request-size.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { groupSeenBy, ON_DISK, StrongClient, threeStrong } from '../strong-nodes.ts';

const LARGE = 'x'.repeat(17 << 20);

const requestOf = (...commands: Buffer[][]): Request => ({ protocol: 2, isRead: false, commands, watched: undefined });

it('A small flush that is slow because of earlier large writes causes no election', () => {
  const nodes = threeStrong(ON_DISK);
  const { leader, term } = groupSeenBy(nodes, 'n1');
  const client = new StrongClient(nodes, leader!);
  expect(client.call('SET small value')).toBe('+OK\r\n');
  plant(SimulatedDisk.prototype, 'backlogBytes', { get: () => 20 << 20 });
  for (const drive of nodes.drives.values()) {
    const durationsMs = [1_500];
    drive.flushMs = () => durationsMs.pop() ?? 1;
  }
  expect(client.callUntilReply(['INCR', 'n'])).toBe(':1\r\n');
  nodes.advance(2_000);
  expect(groupSeenBy(nodes, 'n1')).toMatchObject({ leader, term });
});

describe('A request above 16 MiB', () => {
  it.each(['leader', 'follower'])('causes no election through a %s, although its flush takes a second', SLOW, role => {
    const nodes = threeStrong(ON_DISK);
    const { leader, term } = groupSeenBy(nodes, 'n1');
    const node = ['n1', 'n2', 'n3'].find(name => (name === leader) === (role === 'leader'))!;
    const client = new StrongClient(nodes, node);
    expect(client.call('SET small value')).toBe('+OK\r\n');
    for (const drive of nodes.drives.values()) {
      const durationsMs = [1_200];
      drive.flushMs = () => durationsMs.pop() ?? 1;
    }
    expect(client.callUntilReply(['SET', 'key', LARGE])).toBe('+OK\r\n');
    expect(client.call('STRLEN key')).toBe(`:${LARGE.length}\r\n`);
    expect(groupSeenBy(nodes, node)).toMatchObject({ leader, term });
  });

  it('delays the failover from a hung disk only for a while', SLOW, () => {
    const nodes = threeStrong(ON_DISK);
    const leader = groupSeenBy(nodes, 'n1').leader!;
    expect(new StrongClient(nodes, leader).call('SET small value')).toBe('+OK\r\n');
    nodes.drives.get(leader)!.flushMs = () => 600_000;
    new StrongClient(nodes, leader).send(['SET', 'key', LARGE]);
    nodes.advance(5_000);
    const other = ['n1', 'n2'].find(name => name !== leader)!;
    expect(groupSeenBy(nodes, other).leader).not.toBe(leader);
    expect(new StrongClient(nodes, other).call('SET small value')).toBe('+OK\r\n');
  });

  it('may hold an element of any collection', SLOW, () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n1');
    for (const [write, read] of [
      [`HSET h ${LARGE} v`, 'HKEYS h'],
      [`RPUSH l ${LARGE}`, 'LPOP l'],
      [`SADD s ${LARGE}`, 'SMEMBERS s'],
      [`ZADD z 1 ${LARGE}`, 'ZRANGE z 0 -1'],
      [`XADD x * f ${LARGE}`, 'XRANGE x - +'],
    ] as const) {
      expect(client.call(write)).not.toMatch(/^-/);
      expect(client.call(read).includes(`$${LARGE.length}\r\n${LARGE}\r\n`), read).toBe(true);
    }
  });

  it('may have the largest value under the largest key, and always fits in a bus message', () => {
    // Uninitialized, so that the memory is never touched.
    const set = [Buffer.from('SET'), Buffer.allocUnsafe(512 << 10), Buffer.allocUnsafe(512 << 20)];
    const errorOf = (request: Request) =>
      sizeErrorOf(request, bytesOf(request), undefined, { least: NO_WORKING_LIMITS, isReplicated: true });
    expect(errorOf(requestOf(set))).toBeUndefined();
    const emptyArguments = Array<Buffer>((MAX_ENTRY_BYTES - (512 << 20) - (512 << 10)) / 4).fill(Buffer.alloc(0));
    expect(errorOf(requestOf(set, emptyArguments))).toMatch(/^ERR .* may have 537657344 bytes, and this one has \d+$/);
    expect(MAX_ENTRY_BYTES).toBeLessThan(DEFAULT_BUS_LIMITS.maxMessageBytes);
  });

  it('is encoded in time slices, to the same bytes as at once', () => {
    const args = [3, 200, 9 << 20, 0, 127, 128, 5 << 20].map((length, i) => Buffer.alloc(length, `argument ${i}`));
    const batch = { version: SINCE.limits, time: { ms: 1, offsetMs: 2 }, limitBytes: 3, requests: [requestOf(args)] };
    const steps = encodeLargeBatch(batch);
    let [step, slices] = [steps.next(), 0];
    for (; !step.done; step = steps.next()) slices++;
    expect(slices).toBeGreaterThanOrEqual(3);
    expect(step.value.equals(encodeBatch(batch))).toBe(true);
  });
});
