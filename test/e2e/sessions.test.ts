// @module-tag slow
import { describe, expect, it } from 'vitest';
import { randomBelow, randomElement } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import type { ClientOperation } from '../../src/sim/checkers/linearizability.ts';
import { findSessionViolation } from '../../src/sim/checkers/session-guarantees.ts';
import { until } from '../support/until.ts';
import { HistoryClient, isError } from './history-client.ts';
import { SHORT_TIMEOUT, SMALL_NODE, sharedCluster, type TestNode } from './test-cluster.ts';

/** The full test runs 120 seconds; `npm test` runs fewer. */
const SECONDS = Number(process.env['SESSION_SECONDS'] ?? 6);
const CLIENTS_OF_EACH = 4;
const KEYS = 20;
const COMMANDS_A_VISIT = 12;
const PAUSE_MS = 1_000;

/** A client that moves between nodes with its session token, and records what it reads. */
class RoamingClient {
  readonly #name: string;
  readonly #db: number;
  readonly #nodes: readonly TestNode[];
  readonly #random: SeededRandom;
  readonly #history: ClientOperation[];
  #token: string | undefined;
  #count = 0;

  constructor(number: number, db: number, nodes: readonly TestNode[], history: ClientOperation[]) {
    this.#name = `c${number}`;
    this.#db = db;
    this.#nodes = nodes;
    this.#random = new SeededRandom(number);
    this.#history = history;
  }

  async run(isOver: () => boolean): Promise<void> {
    for (let visit = 0; !isOver(); visit++) {
      const node = randomElement(this.#random, this.#nodes)!;
      const client = await HistoryClient.connect(node, this.#db, `${this.#name}.${visit}`, this.#history);
      if (client.isConnected) await this.#visit(client);
      client.close();
    }
  }

  async #visit(client: HistoryClient): Promise<void> {
    if (this.#token !== undefined) {
      const restored = await client.call('COTERIE', 'SESSION', this.#token);
      if (restored !== 'OK') return;
    }
    for (let left = COMMANDS_A_VISIT; left > 0; left--) {
      const reply = await client.call(...this.#draw());
      if (reply === undefined) return;
      // What it has read was lost with a node, so it starts a new session.
      if (String(reply).startsWith('STALE')) this.#token = undefined;
      if (String(reply).startsWith('STALE')) return;
      if (left % 3 > 0) continue;
      const token = await client.call('COTERIE', 'SESSION');
      if (typeof token === 'string') this.#token = token;
    }
  }

  #draw(): readonly string[] {
    const key = `k${randomBelow(this.#random, KEYS)}`;
    return randomBelow(this.#random, 2) === 0 ? ['GET', key] : ['SET', key, `${this.#name}:${this.#count++}`];
  }
}

describe('clients that hop between three nodes with their tokens', () => {
  const cluster = sharedCluster(3, [SHORT_TIMEOUT, SMALL_NODE]);

  it(
    'read monotonically while nodes are killed, and causally in databases 1 and 2',
    async () => {
      let isOver = false;
      const histories = new Map([0, 1, 2].map(db => [db, [] as ClientOperation[]]));
      const travellers = [...histories].flatMap(([db, history]) =>
        Array.from({ length: CLIENTS_OF_EACH }, (_, i) => new RoamingClient(10 * db + i, db, cluster.nodes, history)),
      );
      const runs = travellers.map(roamer => roamer.run(() => isOver));
      const endMs = performance.now() + SECONDS * 1_000;
      for (let round = 0; performance.now() < endMs; round++) await killAndStart(cluster.nodes[round % 3]!);
      for (const history of histories.values())
        await until(
          'enough commands have succeeded',
          () => history.filter(({ reply }) => !isError(reply)).length > 100,
        );
      isOver = true;
      await Promise.all(runs);
      for (const [db, history] of histories) {
        const errors = history.flatMap(({ reply }) => (isError(reply) ? [reply.error] : []));
        const stale = errors.filter(error => error.startsWith('STALE')).length;
        console.info(`database ${db}: ${history.length} commands, ${errors.length} errors, of them ${stale} STALE`);
        expect(findSessionViolation(history, db > 0)).toBeUndefined();
      }
    },
    (SECONDS + 600) * 1_000,
  );

  async function killAndStart(node: TestNode): Promise<void> {
    await node.end('SIGKILL');
    const endMs = performance.now() + PAUSE_MS;
    await until('time has passed', () => performance.now() >= endMs);
    await cluster.start([node]);
  }
});
