import type { Redis } from 'ioredis';
import { beforeAll, describe, expect, it } from 'vitest';
import { randomBelow } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { type ClientOperation, checkLinearizability } from '../../src/sim/checkers/linearizability.ts';
import { LONG_ONLY, SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { HistoryClient, isError } from './history-client.ts';
import { ON_DISK, SHORT_TIMEOUT, sharedCluster, type TestNode } from './test-cluster.ts';

/** The full test runs 300 seconds; `npm test` runs fewer. */
const SECONDS = Number(process.env['STRONG_SECONDS'] ?? 5);
const CLIENTS = 10;
const KEYS = ['a', 'b', 'c', 'd'];
/** How long clients use the same keys. The checker checks each key separately, so its histories stay short. */
const KEYS_MS = 10_000;
const PAUSE_MS = 1_500;

/** A client that sends commands sequentially to one node, and records the history. */
class RecordingClient {
  readonly #name: string;
  readonly #node: TestNode;
  readonly #random: SeededRandom;
  readonly #history: ClientOperation[];
  #count = 0;

  constructor(number: number, node: TestNode, history: ClientOperation[]) {
    this.#name = `c${number}`;
    this.#node = node;
    this.#random = new SeededRandom(number);
    this.#history = history;
  }

  async run(isOver: () => boolean): Promise<void> {
    for (let connection = 0; !isOver(); connection++) {
      const client = await HistoryClient.connect(this.#node, 3, `${this.#name}.${connection}`, this.#history);
      while (client.isConnected && !isOver()) await client.call(...this.#draw());
      client.close();
    }
  }

  #draw(): readonly string[] {
    const draw = (below: number): number => randomBelow(this.#random, below);
    const period = Math.floor(performance.now() / KEYS_MS);
    const key = `${KEYS[draw(KEYS.length)]}${period}`;
    const value = `<${this.#name} ${this.#count++}>`;
    const kind = draw(10);
    if (kind < 4) return ['GET', key];
    if (kind < 7) return ['SET', key, value];
    if (kind < 8) return ['INCR', `count${period}`];
    return kind < 9 ? ['APPEND', key, value] : ['DEL', key];
  }
}

describe('a strong keyspace on three nodes with disks', () => {
  describe('and confirmed reads', () => testStrongKeyspace('confirmed'));
  describe('and local reads', SLOW, () => testStrongKeyspace('local'));
});

function testStrongKeyspace(reads: string): void {
  const cluster = sharedCluster(3, [SHORT_TIMEOUT, '--reads', reads, '--fault-commands', 'yes', ON_DISK]);
  const history: ClientOperation[] = [];
  const killedMs: number[] = [];

  beforeAll(async () => {
    await until('it has a leader', async () => (await cluster.client(0, 3).set('ready', '1')) === 'OK');
  });

  it(
    'is linearizable while nodes are killed and paused and links are cut',
    async () => {
      let isOver = false;
      const witnesses = Array.from(
        { length: CLIENTS },
        (_, i) => new RecordingClient(i, cluster.nodes[i % 3]!, history),
      );
      const runs = witnesses.map(recorder => recorder.run(() => isOver));
      const endMs = performance.now() + SECONDS * 1_000;
      // However slow the machine is, each kind of fault occurs.
      for (let round = 0; round < 3 || performance.now() < endMs; round++) await fault(round);
      await cluster.untilWhole();
      const succeeded = () => history.filter(({ reply }) => reply !== undefined && !isError(reply)).length;
      await until('enough commands have succeeded', () => succeeded() > 100);
      isOver = true;
      await Promise.all(runs);
      const keys = new Set(history.map(({ command }) => command[1]!));
      for (const key of keys) await new HistoryClient(cluster.client(0, 3), 'last', history).call('GET', key);
      console.info(`${succeeded()} commands; writes went on ${longestOutageMs().toFixed(0)} ms after a kill at most`);
      const { verdict, explanation } = checkLinearizability(history);
      expect(explanation).toBe('');
      expect(verdict).toBe('linearizable');
    },
    (SECONDS + 600) * 1_000,
  );

  it('has no stale read at a voter that was stopped while the others went on', SLOW, async () => {
    const clients = cluster.clients(3);
    const localReads = async (client: Redis): Promise<number> =>
      ((await client.call('COTERIE', 'GROUPS')) as number[][])[0]!.at(-1)!;
    // Each node in turn, twice, so that the leader is among them.
    for (let round = 0; round < 6; round++) {
      const [stopped, writer] = [clients[round % 3]!, clients[(round + 1) % 3]!];
      const before = await localReads(stopped);
      await until('it reads', async () => {
        await stopped.get('round');
        return reads === 'confirmed' || (await localReads(stopped)) > before;
      });
      cluster.nodes[round % 3]!.signal('SIGSTOP');
      await until('a write succeeds', async () => (await writer.set('round', round)) === 'OK');
      // The request is in the socket when the process continues, so no timer has run before it.
      const read = stopped.get('round').catch((error: Error) => error.message);
      await writer.ping();
      cluster.nodes[round % 3]!.signal('SIGCONT');
      expect(await read).toMatch(new RegExp(`^(${round}$|UNAVAILABLE)`));
    }
  });

  it('has everything after all nodes were killed at once', reads === 'confirmed' ? {} : LONG_ONLY, async () => {
    const client = cluster.client(1, 3);
    await until('it answers', async () => (await client.set('last', 'word')) === 'OK');
    await Promise.all(cluster.nodes.map(node => node.end('SIGKILL')));
    for (const node of cluster.nodes) node.start();
    await until('it answers again', async () => (await cluster.client(2, 3).get('last')) === 'word');
  });

  /** Injects a fault into each node in turn, and clears it. */
  async function fault(round: number): Promise<void> {
    const victim = round + Math.floor(round / 3);
    const node = cluster.nodes[victim % 3]!;
    const other = cluster.nodes[(victim + 1) % 3]!;
    if (round % 3 === 0) {
      killedMs.push(performance.now());
      await node.end('SIGKILL');
      await pass(PAUSE_MS);
      await cluster.start([node]);
    } else if (round % 3 === 1) {
      node.signal('SIGSTOP');
      await pass(PAUSE_MS);
      node.signal('SIGCONT');
    } else {
      const client = cluster.client(victim % 3);
      await until(
        'the link is cut',
        async () => (await client.call('COTERIE', 'LINK', 'DOWN', node.name, other.name)) === 'OK',
      );
      await pass(PAUSE_MS);
      await until(
        'it is back',
        async () => (await client.call('COTERIE', 'LINK', 'UP', node.name, other.name)) === 'OK',
      );
    }
  }

  /** The longest time from a kill until a write succeeded that was sent afterwards. */
  function longestOutageMs(): number {
    const writes = history.filter(
      ({ command, reply }) => command[0] !== 'GET' && reply !== undefined && !isError(reply),
    );
    const outages = killedMs.map(atMs =>
      writes.reduce(
        (least, { sentMs, repliedMs }) => (sentMs < atMs ? least : Math.min(least, repliedMs! - atMs)),
        Number.POSITIVE_INFINITY,
      ),
    );
    return Math.max(...outages);
  }

  /** Lets the clients run for a while. */
  function pass(ms: number): Promise<void> {
    const endMs = performance.now() + ms;
    return until('time has passed', () => performance.now() >= endMs);
  }
}
