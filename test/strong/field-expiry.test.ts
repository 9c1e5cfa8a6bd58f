import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { runAllSteps } from '../../src/lib/steps.ts';
import type { LogVersion } from '../../src/protocol/redis/log-version.ts';
import { REMOVE_EXPIRED_FIELDS } from '../../src/strong/machine/requests/internal-request.ts';
import type { StateMachine } from '../../src/strong/machine/state-machine.ts';
import { elements, textOf } from '../compatibility/replies.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { Nodes } from '../node/test-nodes.ts';
import { SLOW, seedCount } from '../support/long.ts';
import { groupOf, ON_DISK, STRONG, StrongClient, threeStrong, withShortLogs } from './strong-nodes.ts';
import { testMachine } from './test-machine.ts';

const NAMES = ['n1', 'n2', 'n3'];
/** Clients see the log's time plus this. */
const OFFSET_MS = 1_000_000;

function requestOf(args: readonly string[], isRead: boolean) {
  const commands = [args.map(argument => Buffer.from(argument, 'latin1'))];
  return { protocol: 2, isRead, commands, watched: undefined } as const;
}

interface Entry {
  readonly isRead?: boolean;
  readonly wantsReplies?: boolean;
  readonly version?: LogVersion;
}

/** Applies an entry with one command at a time on the log's clock. */
function runAt(machine: StateMachine, ms: number, args: string | readonly string[], entry: Entry = {}): string {
  const { isRead = false, wantsReplies = true, version = 3 } = entry;
  const requests = [requestOf(typeof args === 'string' ? args.split(' ') : args, isRead)];
  let replies = machine.apply({ version, time: { ms, offsetMs: OFFSET_MS }, limitBytes: 0, requests }, wantsReplies);
  while (replies === undefined) replies = machine.resume();
  return Buffer.concat(replies).toString('latin1');
}

const textsOf = (reply: string): string[] => elements(reply).map(textOf);
const numbered = (count: number): string[] => Array.from({ length: count }, (_, i) => `f${i}`);
const pairsOf = (count: number): string => `FIELDS ${count} ${numbered(count).join(' v ')} v`;

describe('Hash fields that expire', () => {
  it.each([
    ['small', 8],
    ['large', 400],
  ])('behave like a model in a %s hash, and leave a replica that skips the reads equal', (_, fieldCount) => {
    for (let seed = 1; seed <= seedCount(100, 1); seed++) {
      const random = new SeededRandom(seed);
      const below = (bound: number): number => random.uint32() % bound;
      const [machine, follower] = [testMachine(), testMachine()];
      const model = new Map<string, { value: number; atMs: number }>();
      let nowMs = 1_000;
      const run = (args: string | readonly string[], isRead = false): string => {
        runAt(follower, nowMs, args, { isRead, wantsReplies: false });
        return runAt(machine, nowMs, args, { isRead });
      };
      const names = numbered(fieldCount);
      run(`HSET h ${names.join(' 1 ')} 1`);
      for (const name of names) model.set(name, { value: 1, atMs: Number.POSITIVE_INFINITY });
      for (let step = 0; step < 150; step++) {
        nowMs += below(10);
        for (const [name, { atMs }] of model) if (atMs <= nowMs) model.delete(name);
        const some = [...new Set(Array.from({ length: 1 + below(fieldCount / 4) }, () => names[below(fieldCount)]!))];
        const [name, ttl, fields] = [some[0]!, 1 + below(60), `FIELDS ${some.length} ${some.join(' ')}`];
        const held = model.get(name);
        const choice = below(9);
        if (choice === 0) {
          expect(textsOf(run(`HPEXPIRE h ${ttl} ${fields}`))).toEqual(some.map(each => (model.has(each) ? '1' : '-2')));
          for (const each of some) if (model.has(each)) model.get(each)!.atMs = nowMs + ttl;
        } else if (choice === 1) {
          expect(run(`HSET h ${some.join(' 2 ')} 2`)).toBe(`:${some.filter(each => !model.has(each)).length}\r\n`);
          for (const each of some) model.set(each, { value: 2, atMs: Number.POSITIVE_INFINITY });
        } else if (choice === 2) {
          model.set(name, { value: (held?.value ?? 0) + 1, atMs: held?.atMs ?? Number.POSITIVE_INFINITY });
          expect(run(`HINCRBY h ${name} 1`)).toBe(`:${model.get(name)!.value}\r\n`);
        } else if (choice === 3) expect(run(`HDEL h ${name}`)).toBe(`:${Number(model.delete(name))}\r\n`);
        else if (choice === 4) {
          run(`HSETEX h PX ${ttl} FIELDS ${some.length} ${some.join(' 3 ')} 3`);
          for (const each of some) model.set(each, { value: 3, atMs: nowMs + ttl });
        } else if (choice === 5) {
          run(`HSETEX h KEEPTTL FIELDS 1 ${name} 4`);
          model.set(name, { value: 4, atMs: held?.atMs ?? Number.POSITIVE_INFINITY });
        } else if (choice === 6) {
          run(`HPERSIST h ${fields}`);
          for (const each of some) if (model.has(each)) model.get(each)!.atMs = Number.POSITIVE_INFINITY;
        } else if (choice === 7 && below(2) === 0) run([REMOVE_EXPIRED_FIELDS, 'h']);
        else if (model.size > 0 && below(3) === 0) {
          if (below(2) === 0) run('COPY h other');
          else expect(run(['RESTORE', 'other', '0', textOf(run('DUMP h', true))])).toBe('+OK\r\n');
          expect(run('RENAME other h')).toBe('+OK\r\n');
        }
        const live = [...model.keys()].sort();
        expect(run('HLEN h', true)).toBe(`:${live.length}\r\n`);
        expect(textsOf(run('HRANDFIELD h -5', true)).filter(each => model.has(each))).toHaveLength(live.length && 5);
        if (step % 10 > 0) continue;
        const ttlOf = ({ atMs }: { atMs: number }): number => (Number.isFinite(atMs) ? atMs - nowMs : -1);
        expect(textsOf(run(`HPTTL h FIELDS ${fieldCount} ${names.join(' ')}`, true))).toEqual(
          names.map(each => `${model.has(each) ? ttlOf(model.get(each)!) : -2}`),
        );
        expect(textsOf(run('HKEYS h', true)).sort()).toEqual(live);
        expect(textsOf(run('HRANDFIELD h 1000', true)).sort()).toEqual(live);
        expect(textsOf(elements(run('HSCAN h 0 COUNT 1000', true))[1]!).sort()).toEqual(
          [...model].flatMap(([each, { value }]) => [each, `${value}`]).sort(),
        );
      }
      expect(follower.replica.header.digest).toBe(machine.replica.header.digest);
      run('DEL h');
      const { bytes, collections } = machine.databases.at(0);
      collections.pages.freeReleased(Number.POSITIVE_INFINITY);
      expect([bytes, collections.expiringHashes.size, collections.pages.usedBytes]).toEqual([0, 0, 0]);
    }
  });

  it.each([3, 3_000])('leave no trace in a hash of %i fields once the last expiry is removed', count => {
    const machine = testMachine();
    const stateOf = () => [runAt(machine, 1, 'DUMP h'), machine.databases.at(0).bytes];
    runAt(machine, 1, `HSET h ${numbered(count).join(' v ')} v`);
    const before = stateOf();
    runAt(machine, 1, 'HEXPIRE h 10 FIELDS 1 f1');
    expect(machine.databases.at(0).bytes).toBeGreaterThan(before[1] as number);
    runAt(machine, 1, 'HPERSIST h FIELDS 1 f1');
    expect(stateOf()).toEqual(before);
    expect(machine.databases.at(0).collections.expiringHashes.size).toBe(0);
  });

  it('are removed 10,000 at a time', () => {
    const machine = testMachine();
    runAt(machine, 1, `HSETEX h PX 5 ${pairsOf(10_001)}`);
    const existsAfterRemoval = () => runAt(machine, 9, [REMOVE_EXPIRED_FIELDS, 'h']) + runAt(machine, 9, 'EXISTS h');
    expect([existsAfterRemoval(), existsAfterRemoval()]).toEqual(['+OK\r\n:1\r\n', '+OK\r\n:0\r\n']);
  });

  it.each(['HGET h a', 'HLEN h', 'HGETALL h'])(
    'send %s through the log if only the local clock has expired one',
    line => {
      const machine = testMachine();
      runAt(machine, 1_000, 'HSETEX h PX 100 FIELDS 1 a v');
      const readAt = (nowMs: number, expiresKeys: boolean) => {
        const joining = machine.read([requestOf(line.split(' '), true)], { nowMs, expiresKeys }, 3);
        return joining && runAllSteps(joining).toString();
      };
      expect(readAt(1_099, false)).toMatch(/v|:1/);
      expect(readAt(1_100, false)).toBeUndefined();
      expect(readAt(1_100, true)).toMatch(/^(\$-1|:0|\*0)\r\n$/);
    },
  );

  it('publish hexpired when a write replaces one before its removal', () => {
    const published: string[] = [];
    const publish = (_db: number, _key: Buffer, event: string) => published.push(event);
    const machine = testMachine({ keyspaceEvents: { hasCommandEvents: true, has: () => false, publish } });
    runAt(machine, 1, 'HSETEX h PX 5 FIELDS 1 a v');
    runAt(machine, 6, 'HSET h a w');
    expect(published).toEqual(['new', 'hset', 'hexpire', 'hexpired', 'hset']);
  });

  it('cannot come from a script or a payload in an entry that a 0.3.0 node applies', () => {
    const [newer, older] = [testMachine(), testMachine()];
    runAt(newer, 1, 'HSETEX h EX 5 FIELDS 1 a v');
    const payload = textOf(runAt(newer, 1, 'DUMP h'));
    expect(runAt(older, 1, ['RESTORE', 'h', '0', payload], { version: 2 })).toBe('-ERR Bad data format\r\n');
    const script = "return redis.call('HSETEX', 'h', 'EX', 5, 'FIELDS', 1, 'a', 'v')";
    expect(runAt(older, 1, ['EVAL', script, '0'], { version: 2 })).toMatch(/^-ERR Unknown Redis command/);
  });
});

describe('In a cluster, hash fields that expire', () => {
  it('are removed by the leader, with one event, and abort a transaction that watches them', () => {
    const nodes = threeStrong({ ...STRONG, lastDb: 4 });
    const [client, subscriber] = [new StrongClient(nodes, 'n1'), new StrongClient(nodes, 'n2')];
    for (const name of NAMES) new StrongClient(nodes, name).call('CONFIG SET notify-keyspace-events Khg');
    for (const line of ['HSETEX h EX 3 FIELDS 1 a v', 'HSETEX h EX 6 FIELDS 1 b v', 'MOVE h 4', 'SELECT 4', 'WATCH h'])
      client.call(line);
    subscriber.call('SUBSCRIBE __keyspace@4__:h');
    const eventsAfter = (ms: number): string[] => {
      nodes.advance(ms);
      subscriber.session.sendMessages(1 << 20);
      return subscriber.replies().match(/hexpired|del/g) ?? [];
    };
    expect(eventsAfter(3_000)).toEqual(['hexpired']);
    expect(client.call('MULTI') + client.call('EXEC')).toBe('+OK\r\n*-1\r\n');
    expect(eventsAfter(3_000)).toEqual(['hexpired', 'del']);
    expect(NAMES.map(name => groupOf(nodes, name).machine.databases.keyCount)).toEqual([0, 0, 0]);
  });

  it('reach a voter by a snapshot, and still expire after all nodes have restarted', SLOW, () => {
    const nodes = new Nodes({ keyspaces: [EVENTUAL, ON_DISK], engines: withShortLogs });
    const start = (...names: readonly string[]): void => {
      for (const name of names) nodes.add(name);
      nodes.linkAll();
      nodes.advance(5_000);
    };
    const stateOf = (name: string): number[] => {
      const { bytes, collections } = groupOf(nodes, name).machine.databases.at(0);
      return [collections.expiringHashes.size, bytes, groupOf(nodes, name).machine.replica.header.digest];
    };
    start(...NAMES);
    nodes.kill('n3');
    nodes.advance(3_000);
    const client = new StrongClient(nodes, 'n1');
    for (const line of [`HSETEX large EX 25 ${pairsOf(900)}`, `HSETEX small EX 25 ${pairsOf(2)}`, 'HSET large kept v'])
      client.call(line);
    for (let i = 0; i < 12; i++) client.call('INCR k');
    const before = stateOf('n1');
    const expiry = client.call('HPEXPIRETIME large FIELDS 2 f7 kept');
    start('n3');
    expect([before[0], stateOf('n3')]).toEqual([2, before]);
    for (const name of NAMES) nodes.kill(name);
    start(...NAMES);
    expect(NAMES.map(stateOf)).toEqual([before, before, before]);
    const later = new StrongClient(nodes, 'n3');
    expect(later.call('HPEXPIRETIME large FIELDS 2 f7 kept')).toBe(expiry);
    nodes.advance(15_000);
    expect(later.call('EXISTS small') + later.call('HKEYS large')).toBe(':0\r\n*1\r\n$4\r\nkept\r\n');
    expect(NAMES.map(name => stateOf(name)[0])).toEqual([0, 0, 0]);
  });
});
