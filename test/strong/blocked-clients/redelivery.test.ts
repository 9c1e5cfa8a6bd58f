// @module-tag heavy
import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { Deliveries, type Pop } from '../../../src/strong/keyspace/blocked-clients/deliveries.ts';
import { HAND_OVER } from '../../../src/strong/machine/blocked-clients/legacy-deliveries.ts';
import { RECORD_TTL_MS } from '../../../src/strong/machine/blocked-clients/undoable-pops.ts';
import { internalRequest } from '../../../src/strong/machine/requests/internal-request.ts';
import { GRACE_MS, Redelivery } from '../../../src/strong/shard/blocked-clients/redelivery.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import type { Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { groupSeenBy, ON_DISK, STRONG, StrongClient, threeStrong } from '../strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
const WINDOW_MS = 2_000;
/** Includes time for an election. */
const UNTIL_BACK_MS = WINDOW_MS + GRACE_MS + 3_000;
const POLICY = { ...ON_DISK, redeliveryWindowMs: WINDOW_MS };

const words = (reply: string): string => (reply.match(/(?<=\$\d+\r\n).*/g) ?? []).join(' ');

/** A client of n1 has popped from `jobs`. @returns it, and a client of n2. */
function taken(command = 'BRPOP jobs 0', fill = 'RPUSH jobs a b c', policy = POLICY) {
  const nodes = threeStrong(policy);
  const [worker, other] = [new StrongClient(nodes, 'n1'), new StrongClient(nodes, 'n2')];
  other.call(fill);
  expect(worker.call(command)).toContain('jobs');
  return { nodes, worker, other };
}

function leftAfterDeath({ nodes, other }: { nodes: Nodes; other: StrongClient }, read = 'LRANGE jobs 0 -1'): string {
  nodes.kill('n1');
  nodes.advance(UNTIL_BACK_MS);
  return words(other.call(read));
}

describe('With redelivery-window, an element that a client has popped', () => {
  it.each(['BLPOP jobs 0', 'BRPOP jobs 0', 'BLMPOP 0 1 jobs LEFT COUNT 2', 'BLMPOP 0 1 jobs RIGHT COUNT 3'])(
    "returns to its position if its node crashes before the client's next command: %s",
    command => expect(leftAfterDeath(taken(command))).toBe('a b c'),
  );

  it.each(['BZPOPMIN jobs 0', 'BZMPOP 0 1 jobs MAX COUNT 2'])('returns with its score: %s', SLOW, command => {
    const left = leftAfterDeath(taken(command, 'ZADD jobs 1.5 a inf b'), 'ZRANGE jobs 0 -1 WITHSCORES');
    expect(left).toBe('a 1.5 b inf');
  });

  it('stays popped when the client has sent another command, or disconnected, or the window is over', SLOW, () => {
    const goOn: readonly ((scene: ReturnType<typeof taken>) => void)[] = [
      ({ worker }) => worker.send('PING'),
      ({ worker }) => worker.session.close(),
      ({ nodes }) => nodes.advance(WINDOW_MS),
    ];
    for (const action of goOn) {
      const scene = taken();
      action(scene);
      scene.nodes.advance(100);
      expect(leftAfterDeath(scene)).toBe('a b');
    }
  });

  it('returns if its node closes the connection, and stops', SLOW, () => {
    const scene = taken();
    scene.worker.session.connection.closeAfterReply();
    scene.worker.session.close();
    scene.nodes.advance(100);
    expect(leftAfterDeath(scene)).toBe('a b c');
  });

  it('stays popped however long its confirmation takes, while its node is up', SLOW, () => {
    const { nodes, worker, other } = taken();
    plant(Deliveries.prototype, 'tick', { value: () => {} });
    worker.send('PING');
    nodes.advance(2 * UNTIL_BACK_MS);
    expect(words(other.call('LRANGE jobs 0 -1'))).toBe('a b');
  });

  it('stays popped if its node reaches the leader only through another voter', SLOW, () => {
    const nodes = threeStrong(POLICY);
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const name = NAMES.find(each => each !== leader)!;
    const jobs = Array.from({ length: 15 }, (_, i) => `job${i}`);
    new StrongClient(nodes, leader).call(['RPUSH', 'jobs', ...jobs]);
    for (const [from, to] of [
      [leader, name],
      [name, leader],
    ] as const) {
      nodes.broken.add(`${from}>${to}`);
      nodes.nodes.get(from)!.linkDown(to);
    }
    nodes.advance(3_000);
    const worker = new StrongClient(nodes, name);
    const delivered = jobs.map(() => {
      worker.send('BLPOP jobs 0');
      nodes.advance(1_500);
      return words(worker.replies());
    });
    expect(delivered).toEqual(jobs.map(job => `jobs ${job}`));
  });

  it('stays popped if its node stops gracefully, which meanwhile pops no other', () => {
    const scene = taken();
    const node = scene.nodes.nodes.get('n1')!;
    expect(node.stopDelivering()).toBe(true);
    expect(scene.worker.call('BRPOP jobs 0')).toBe('');
    expect(node.stopDelivering()).toBe(false);
    scene.worker.session.connection.drain();
    while (node.prepareShutdown()) scene.nodes.advance(20);
    expect(leftAfterDeath(scene)).toBe('a b');
  });

  it('returns even after all nodes were down for two hours', SLOW, () => {
    const { nodes } = taken();
    for (const name of NAMES) nodes.kill(name);
    nodes.advance(2 * RECORD_TTL_MS);
    for (const name of NAMES) nodes.add(name, { keyspaces: [EVENTUAL, POLICY] });
    nodes.linkAll();
    nodes.advance(UNTIL_BACK_MS + 3_000);
    expect(words(new StrongClient(nodes, 'n2').call('LRANGE jobs 0 -1'))).toBe('a b c');
  });

  it('does not return after FLUSHDB', () => {
    const scene = taken();
    scene.other.call('FLUSHDB');
    expect(leftAfterDeath(scene)).toBe('');
  });

  it('is gone, as in Redis, without that setting', () => {
    const scene = taken('BRPOP jobs 0', 'RPUSH jobs a b c', { ...STRONG, redeliveryWindowMs: 0 });
    expect(scene.other.call('DBSIZE')).toBe(':1\r\n');
    expect(leftAfterDeath(scene)).toBe('a b');
  });
});

describe('The hash of deliveries that 0.4.0 writes', () => {
  it('has its unconfirmed elements put back', () => {
    const nodes = threeStrong(POLICY);
    const client = new StrongClient(nodes, 'n1');
    client.call('RPUSH jobs a b');
    const pop = [HAND_OVER, 'n9/1/2000', 'BLPOP', 'jobs', '0'].map(word => Buffer.from(word));
    nodes.nodes
      .get('n1')!
      .cluster!.databaseOf(3)!
      .commands!.submit(internalRequest('write', 0, pop));
    nodes.settle();
    expect(words(client.call('LRANGE jobs 0 -1'))).toBe('b');
    nodes.advance(UNTIL_BACK_MS);
    expect(words(client.call('LRANGE jobs 0 -1'))).toBe('a b');
  });

  it('runs nothing but pushes, whatever a client writes into it', SLOW, () => {
    const nodes = threeStrong(POLICY);
    const client = new StrongClient(nodes, 'n1');
    client.call('SET kept 1');
    client.call(['HSET', 'coterie:unconfirmed', 'a', '\0\0\0\x07FLUSHDB', 'b', 'garbage', 'c', '']);
    nodes.advance(UNTIL_BACK_MS);
    expect(words(client.call('KEYS *'))).toBe('kept');
  });
});

/**
 * Workers like Celery's: each takes a job, and then stores it by another connection. Each node is killed once, at any
 * moment. @returns how often each job was stored.
 */
function jobsDone(seed: number): readonly number[] {
  const JOBS = 150;
  const random = new SeededRandom(seed);
  const nodes = threeStrong(POLICY);
  new StrongClient(nodes, 'n1').call(['RPUSH', 'jobs', ...Array.from({ length: JOBS }, (_, i) => `${i}`)]);
  nodes.areSlow = true;
  const workers = new Map(NAMES.map(name => [name, worker(nodes, name)]));
  const work = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 20) {
      for (const each of workers.values()) each.next();
      nodes.advance(20);
    }
  };
  for (const name of NAMES) {
    work(random.uint32() % 400);
    nodes.kill(name);
    workers.delete(name);
    nodes.add(name, { keyspaces: [EVENTUAL, POLICY] });
    work(200);
    for (const other of NAMES) if (other !== name) nodes.link(name, other);
    work(3_000);
    workers.set(name, worker(nodes, name));
  }
  work(2 * UNTIL_BACK_MS);
  nodes.areSlow = false;
  const done = words(new StrongClient(nodes, groupSeenBy(nodes, 'n1').leader!).call('LRANGE done 0 -1')).split(' ');
  return Array.from({ length: JOBS }, (_, i) => done.filter(job => job === `${i}`).length);
}

/** Between the reply with a job and the command that stores it. */
const THINKING_TURNS = 5;

function* worker(nodes: Nodes, name: string): Generator<undefined> {
  function* call(client: StrongClient, command: string): Generator<undefined, string> {
    client.send(command);
    for (;;) {
      yield;
      const reply = client.replies();
      if (reply !== '') return reply;
    }
  }
  const [taker, storer] = [new StrongClient(nodes, name), new StrongClient(nodes, name)];
  for (;;) {
    const [, job] = words(yield* call(taker, 'BRPOP jobs 1')).split(' ');
    for (let turn = 0; turn < THINKING_TURNS; turn++) yield;
    while (job !== undefined && (yield* call(storer, `RPUSH done ${job}`)).startsWith('-'));
  }
}

describe('Workers whose nodes are killed', () => {
  const SEEDS = [1, 2, 3, 4, 5, 6];

  it.each(SEEDS)('lose no job, and repeat at most two for each death: seed %d', SLOW, seed => {
    const counts = jobsDone(seed);
    expect(counts).not.toContain(0);
    expect(counts.filter(count => count > 1).length).toBeLessThanOrEqual(2 * NAMES.length);
  });

  it('lose one if the leader redelivers nothing (planted)', SLOW, () => {
    plant(Redelivery.prototype, 'tick', { value: () => {} });
    expect(SEEDS.some(seed => jobsDone(seed).includes(0))).toBe(true);
  });

  it('lose one if a node confirms an element as soon as it has replied (planted)', SLOW, () => {
    const { delivered } = Deliveries.prototype;
    plant(Deliveries.prototype, 'delivered', {
      value(this: Deliveries, pop: Pop, bytes: number) {
        delivered.call(this, pop, bytes)!();
      },
    });
    expect(SEEDS.some(seed => jobsDone(seed).includes(0))).toBe(true);
  });
});
