import { expect, it } from 'vitest';
import { randomBelow, randomElement } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import type { StateMachine } from '../../../src/strong/machine/state-machine.ts';
import { applyOn, requestOf, runOn, testMachine, transactionOf } from '../test-machine.ts';

const run = (machine: StateMachine, ...lines: readonly string[]) =>
  lines.map(line => applyOn(machine, [requestOf(line)])[0]!.trim());

/** Each as `number event subject`. */
function entriesIn(reply: string): readonly string[] {
  const words = reply.split('\r\n');
  const text = words.filter(word => !/^([*$]\d+|event|key|slots)$/.test(word)).join(' ');
  return text.split(/ ?\b\d{4}-/).slice(1);
}

const entriesOf = (machine: StateMachine) => entriesIn(run(machine, 'XRANGE feed - +')[0]!);

function withFeed(options = ''): StateMachine {
  const machine = testMachine();
  expect(run(machine, `COTERIE SETFEED feed MAXLEN 100000 ${options}`.trim())).toEqual(['+OK']);
  return machine;
}

const mset = (count: number) => `MSET ${Array.from({ length: count }, (_, i) => `k${i} v`).join(' ')}`;

it.each([
  [
    '',
    'SET a 1; SET a 2 NX; GET a; DEL b; EXPIRE a 9; PERSIST a; RENAME a b',
    'write a,expire a,expire a,write b,del a',
  ],
  ['', 'BF.ADD f x; JSON.SET j $ 1; SETBIT s 9 1; LPUSH l 1 2; LPOP l 2', 'write f,write j,write s,write l,del l'],
  ['PREFIX ab', 'MSET a 1 ab 1 abc 1 b 1', 'write ab,write abc'],
  ['EVENTS h', 'SET a 1; HSET h f v; EXPIRE h 9; SET h v; HSET g f v; DEL a g', 'write h,write h,write g,del g'],
  ['EVENTS g', 'SET a 1; EXPIRE a 9; DEL a; FLUSHDB', 'expire a,del a,flush 0-16383'],
  ['EVENTS e', 'MSET a 1 b 1; evict 99 a; DEL b', 'evicted a'],
  ['', 'COTERIE SETFEED other MAXLEN 9; XGROUP CREATE feed g 0; SET a 1', 'write a'],
  ['', 'COTERIE SETFEED feed MAXLEN 9; COTERIE SETFEED feed MAXLEN 9 PREFIX b; MSET a 1 b 1', 'rescan,write b'],
  ['', 'COTERIE SETFEED feed EVENTS ; SET a 1; COTERIE SETFEED feed MAXLEN 9; SET b 1', 'rescan,rescan,write b'],
  ['', 'SET a 1; COTERIE DELFEED feed; SET b 1', 'write a,rescan'],
  ['', 'SET coterie-restore:1 v; RENAME coterie-restore:1 a', 'write a'],
  ['', 'SET a 1; SET feed v; SET b 1; DEL feed; SET c 1', 'write c'],
  ['', 'XSETID feed 18446744073709551615-18446744073709551615; SET a 1', ''],
])('a feed with "%s" reports %s', (options, lines, events) => {
  const machine = withFeed(options);
  run(machine, ...lines.split('; '));
  const expected = ['rescan', ...events.split(',').filter(Boolean)];
  expect(entriesOf(machine)).toEqual(expected.map((event, i) => `${i + 1} ${event}`));
});

it.each([
  ['s MAXLEN 0', 'must be >= 1'],
  ['s PREFIX p', 'needs MAXLEN'],
  ['s MAXLEN 1 PREFIX', 'syntax error'],
  ['s MAXLEN 1 EVENTS KEA', 'Invalid event class character'],
  [`s MAXLEN 1 PREFIX ${'p'.repeat(1_025)}`, 'at most 1024 bytes'],
  ['string MAXLEN 1', 'WRONGTYPE'],
])('SETFEED refuses case %#', (args, error) => {
  const [, reply, feeds] = run(testMachine(), 'SET string v', `COTERIE SETFEED ${args}`, 'COTERIE FEEDS');
  expect([reply, feeds]).toEqual([expect.stringContaining(error), '*0']);
});

it.each([
  [7, 'MAXLEN 5', ':5 a $'],
  [7, 'PREFIX b', ':9 b $'],
  [7, 'EVENTS g', ':9 a g'],
  [6, 'MAXLEN 5', ':5  g$lshzxetd'],
] as const)('in log version %i, SETFEED with only %s leaves "%s"', (version, options, expected) => {
  const machine = testMachine();
  const [, , listed] = ['SETFEED feed MAXLEN 9 PREFIX a EVENTS $', `SETFEED feed ${options}`, 'FEEDS'].map(line =>
    runOn(machine, ['COTERIE', ...line.split(' ')], version),
  );
  expect(/(:\d+)\r\n.*prefix\r\n\$\d+\r\n(\S*)\r\n.*\r\n(\S+)\r\n$/s.exec(listed!)!.slice(1).join(' ')).toBe(expected);
});

it.each([
  [7, 'XADD s * order 1', '-ERR the stream has entries that no feed wrote'],
  [7, 'XADD s * event write', '-ERR the stream has entries that no feed wrote'],
  [7, 'XADD s * event login key k', '-ERR the stream has entries that no feed wrote'],
  [7, 'XGROUP CREATE s g $ MKSTREAM', '+OK'],
  [7, 'COTERIE SETFEED s MAXLEN 9; SET a 1; COTERIE DELFEED s', '+OK'],
  [7, 'COTERIE SETFEED s MAXLEN 9; XADD s * note 1', '+OK'],
  [6, 'XADD s * order 1', '+OK'],
] as const)('in log version %i, SETFEED after %s replies %s', (version, lines, expected) => {
  const machine = testMachine();
  const replies = [...lines.split('; '), 'COTERIE SETFEED s MAXLEN 5'].map(line =>
    runOn(machine, line.split(' '), version),
  );
  expect(replies.at(-1)).toContain(expected);
});

it('a read in the same entry sees the event, and replicas that skip the read stay equal', () => {
  const [replying, other] = [withFeed(), withFeed()];
  const read = { ...requestOf('XLEN feed'), isRead: true };
  const requests = [requestOf('SET a 1'), read, requestOf('SET b 1'), transactionOf('XLEN feed'), requestOf('DEL a')];
  expect(applyOn(replying, requests).join('').split('\r\n')).toEqual(['+OK', ':2', '+OK', '*1', ':3', ':1', '']);
  applyOn(other, requests, { wantsReplies: false });
  expect({ ...other.replica.header, placements: [] }).toEqual({ ...replying.replica.header, placements: [] });
});

it.each([3, 3_000])('%i entries and their consumer group survive flushes', count => {
  const machine = withFeed();
  run(machine, mset(count), 'XGROUP CREATE feed g 0', 'XREADGROUP GROUP g c COUNT 2 STREAMS feed >');
  const [entries, pending] = [entriesOf(machine), run(machine, 'XPENDING feed g')];
  expect(entries.at(-1)).toBe(`${count + 1} write k${count - 1}`);
  applyOn(machine, [transactionOf('FLUSHALL', 'RPUSH a 1', 'FLUSHDB')]);
  const added = ['flush 0-16383', 'write a', 'flush 0-16383'].map((event, i) => `${count + 2 + i} ${event}`);
  expect(entriesOf(machine)).toEqual([...entries, ...added]);
  expect(run(machine, 'XPENDING feed g', 'DBSIZE')).toEqual([...pending, ':1']);
});

const FLUSHING_SCRIPT = "redis.call('FLUSHALL') redis.call('XGROUP', 'CREATE', 'feed', 'h', '0', 'MKSTREAM')";

it.each([
  ['transaction', transactionOf('FLUSHALL', 'XGROUP CREATE feed h 0 MKSTREAM')],
  ['script', requestOf(['EVAL', FLUSHING_SCRIPT, '0'])],
])('a %s finds the stream after its own flush', (_, request) => {
  const machine = withFeed();
  run(machine, mset(2_000), 'XGROUP CREATE feed g 0');
  applyOn(machine, [request]);
  expect(run(machine, 'XLEN feed', 'XGROUP DESTROY feed g', 'XGROUP DESTROY feed h')).toEqual([':2002', ':1', ':1']);
});

it('a trimmed stream keeps counting, and never exceeds MAXLEN', () => {
  const machine = withFeed();
  run(machine, mset(25_000), 'COTERIE SETFEED feed MAXLEN 2', 'DEL k0');
  expect(entriesOf(machine)).toEqual(['25002 rescan', '25003 del k0']);
});

/** What the group gets next, as in `entriesOf`. */
const readBy = (machine: StateMachine, group: string, count = 0) =>
  entriesIn(run(machine, `XREADGROUP GROUP ${group} c COUNT ${count} STREAMS feed >`)[0]!);

it('a trim tells exactly the readers that it has passed', () => {
  const machine = withFeed('MAXLEN 3');
  run(machine, 'MSET a 1 b 1', 'XGROUP CREATE feed behind 1001-2', 'XGROUP CREATE feed current $', 'MSET c 1 d 1');
  expect(readBy(machine, 'behind')).toEqual(['3 rescan', '4 write c', '5 write d']);
  expect(readBy(machine, 'current')).toEqual(['4 write c', '5 write d']);
  expect(entriesIn(run(machine, 'XREAD STREAMS feed 1001-2')[0]!)[0]).toBe('3 rescan');
});

it.each([
  ['XTRIM feed MAXLEN 1', '4 rescan,5 write d'],
  ['XTRIM feed MAXLEN 0', '5 rescan'],
  ['XTRIM feed MINID 1001-2', '3 write b,4 write c,5 write d'],
  ['XDEL feed 1001-1 1001-2', '3 write b,4 write c,5 write d'],
  ['XDEL feed 1001-4', '3 write b,4 rescan,5 write d'],
  ['XDEL feed 1001-3; XDEL feed 1001-4', '4 rescan,5 write d'],
  ['XDEL feed 1001-5; XDEL feed 1001-5', '3 write b,4 write c,5 rescan'],
  ['COPY feed old; SET e 1; RENAME old feed', '3 write b,4 write c,5 write d,6 rescan'],
  ['DEL feed; XGROUP CREATE feed g $ MKSTREAM; SET e 1', '1 rescan,2 write e'],
  ['DEL feed; SET e 1; XGROUP CREATE feed g 0 MKSTREAM', '1 rescan,2 write e'],
])('after %s, a group that has read two entries gets %s', (lines, expected) => {
  const machine = withFeed('EVENTS $');
  run(machine, 'MSET a 1 b 1 c 1 d 1', 'XGROUP CREATE feed g 1001-2', ...lines.split('; '));
  expect(readBy(machine, 'g')).toEqual(expected.split(','));
});

it('whatever removes entries, a group gets each event or a later rescan, and replicas stay equal', () => {
  const random = new SeededRandom(1);
  const [machine, other] = [withFeed('MAXLEN 6'), withFeed('MAXLEN 6')];
  for (const each of [machine, other]) run(each, 'XGROUP CREATE feed g 0');
  let [last, gaps] = [0, 0];
  for (let i = 0; i < 600; i++) {
    const line = randomElement(random, [
      mset(1 + randomBelow(random, 5)),
      'FLUSHDB',
      `XTRIM feed MAXLEN ${randomBelow(random, 6)}`,
      `XDEL feed 1001-${last + randomBelow(random, 5)}`,
      'XREADGROUP GROUP g c STREAMS feed >',
    ])!;
    const [reply] = run(machine, line);
    applyOn(other, [requestOf(line)], { wantsReplies: false });
    let isUntold = false;
    for (const entry of entriesIn(reply!)) {
      const number = Number.parseInt(entry, 10);
      if (number !== last + 1) gaps++;
      isUntold = (isUntold || number !== last + 1) && !entry.endsWith('rescan');
      last = number;
    }
    expect(isUntold, reply).toBe(false);
  }
  expect(gaps).toBeGreaterThan(20);
  expect({ ...other.replica.header, placements: [] }).toEqual({ ...machine.replica.header, placements: [] });
});

it('a consumer that deletes what it has handled gets no further rescan, and leaves one entry', () => {
  const machine = withFeed();
  run(machine, 'XGROUP CREATE feed g 0');
  for (const nowMs of [2_000, 3_000, 4_000]) applyOn(machine, [requestOf('SET a 1')], { nowMs });
  for (const id of ['1001-1', '2000-2', '3000-3', '4000-4']) {
    const [read] = run(machine, 'XREADGROUP GROUP g c COUNT 1 STREAMS feed >', `XACKDEL feed g IDS 1 ${id}`);
    expect(read).toContain(id);
  }
  expect([readBy(machine, 'g'), run(machine, 'XLEN feed')]).toEqual([[], [':1']]);
});

it('a stream that is deleted within the millisecond of its last event starts again after that event', () => {
  const machine = withFeed();
  for (const line of ['SET a 1', 'DEL feed', 'SET b 1']) applyOn(machine, [requestOf(line)], { nowMs: 2_000 });
  expect(entriesIn(run(machine, 'XREAD STREAMS feed 2000-2')[0]!)).toEqual(['1 rescan', '2 write b']);
});

it.each([
  ['MSET a 1 b 1 c 1', ['3 write b', '4 write c']],
  ['SET a 1; XTRIM feed MAXLEN 1', ['2 write a']],
  ['DEL feed; XGROUP CREATE feed g 0 MKSTREAM; SET a 1', ['1 write a']],
])('log version 6 marks no gap after %s', (lines, entries) => {
  const machine = testMachine();
  for (const line of ['COTERIE SETFEED feed MAXLEN 2', ...lines.split('; ')]) runOn(machine, line.split(' '), 6);
  expect(entriesIn(runOn(machine, ['XRANGE', 'feed', '-', '+'], 6).trim())).toEqual(entries);
});

it('a request whose events do not fit ends in a rescan', () => {
  const machine = withFeed();
  const script = "for i = 1, 3000 do redis.call('INCR', KEYS[1]) end";
  const workingLimits = { totalBytes: 16 << 20, heapBytes: 16 << 20 };
  applyOn(machine, [requestOf(['EVAL', script, '1', 'k'.repeat(1_000)])], { workingLimits });
  run(machine, 'SET a 1');
  expect(entriesOf(machine).slice(-2)).toEqual(['2095 rescan', '2096 write a']);
});

it("a stream does not get the keyspace's default TTL, and grows with full memory", () => {
  const machine = withFeed();
  run(machine, 'SET a 1', 'DEL feed');
  applyOn(machine, [{ ...requestOf('DEL a'), ttlMs: 50 }], { limitBytes: 1 });
  expect(run(machine, 'TTL feed', 'XLEN feed')).toEqual([':-1', ':2']);
});

it('a large stream stops growing above the memory limit', () => {
  const machine = withFeed();
  const key = 'k'.repeat(10_000);
  run(machine, `SET ${key} v`);
  for (let i = 0; i < 200; i++) applyOn(machine, [requestOf(`EXPIRE ${key} 9`)], { limitBytes: 1_000_000 });
  expect(machine.databases.shared.bytes).toBeLessThan(1_100_000);
  expect(entriesOf(machine).at(-1)).toBe(`202 expire ${key}`);
});

it('a stream keeps its length far above the memory limit, and loses a TTL', () => {
  const machine = withFeed();
  run(machine, mset(10_000), 'EXPIRE feed 9');
  for (let i = 0; i < 5; i++) applyOn(machine, [requestOf(`DEL k${i}`)], { limitBytes: 1 });
  expect(run(machine, 'XLEN feed', 'TTL feed')).toEqual([':10001', ':-1']);
});

it('a transaction that deletes the feed still reports its earlier writes', () => {
  const machine = withFeed();
  applyOn(machine, [transactionOf('SET a 1', 'COTERIE DELFEED feed')]);
  expect(entriesOf(machine)).toEqual(['1 rescan', '2 write a', '3 rescan']);
});
