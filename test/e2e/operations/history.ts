import { setTimeout as pause } from 'node:timers/promises';
import { expect } from 'vitest';
import { hashTagOf, SLOT_COUNT } from '../../../src/protocol/redis/slots.ts';
import type { Request } from '../../../src/tools/redis-client/resp-client.ts';
import type { Machine } from './machine.ts';
import type { Site } from './site.ts';

/** Spread over all shards. */
const TAGS = Array.from({ length: 6 }, (_, i) => hashTagOf(Math.floor(((i + 0.5) * SLOT_COUNT) / 6)));
const PRECISION_MS = 1_000;
/** A busy machine may stall a node for longer than that. After this many further rounds, every node has run since. */
const SETTLING_ROUNDS = 15;

interface Round {
  readonly sentMs: number;
  /** Infinite unless all its transactions were acknowledged. */
  acknowledgedMs: number;
}

/** A client whose rounds each add their number to a list, a bitmap and a sum of every tag, and the times of those rounds. */
export class History {
  readonly #site: Site;
  readonly #rounds: Round[] = [];
  readonly #writing: Promise<void>;
  #isWriting = true;

  constructor(site: Site) {
    this.#site = site;
    this.#writing = this.#write();
  }

  get acknowledged(): number {
    return this.#rounds.filter(({ acknowledgedMs }) => Number.isFinite(acknowledgedMs)).length;
  }

  stop(): Promise<void> {
    this.#isWriting = false;
    return this.#writing;
  }

  async #write(): Promise<void> {
    for (let id = 0; this.#isWriting; id++) {
      const { members, password } = this.#site;
      const round = { sentMs: Date.now(), acknowledgedMs: Number.POSITIVE_INFINITY };
      this.#rounds.push(round);
      const requests = TAGS.flatMap((tag): Request[] => [
        ['MULTI'],
        ['RPUSH', `${tag}list`, String(id).padEnd(100)],
        ['SETBIT', `${tag}bits`, String(id * 1_000), '1'],
        ['INCRBY', `${tag}sum`, String(id)],
        ['EXEC'],
      ]);
      const replies = await members[id % members.length]!.send(password, requests, 3_000).catch(() => []);
      if (replies.filter(Array.isArray).length === TAGS.length) round.acknowledgedMs = Date.now();
      await pause(25);
    }
  }

  /** Checks that a machine has the state of this moment. */
  async check(machine: Machine, ms: number): Promise<void> {
    const rounds = this.#rounds;
    const settled = [...rounds.keys()].filter(id => rounds[id]!.acknowledgedMs <= ms).slice(0, -SETTLING_ROUNDS);
    const required = settled.filter(id => rounds[id]!.acknowledgedMs <= ms - PRECISION_MS);
    for (const tag of TAGS) {
      const requests = [
        ['LRANGE', `${tag}list`, '0', '-1'],
        ['BITCOUNT', `${tag}bits`],
        ['GET', `${tag}sum`],
      ];
      const [list, bits, sum] = await machine.send(this.#site.password, requests);
      const ids = (list as readonly string[]).map(Number);
      expect([bits, Number(sum)], 'half a transaction').toEqual([ids.length, ids.reduce((a, b) => a + b, 0)]);
      expect(
        required.filter(id => !ids.includes(id)),
        'acknowledged rounds that are lost',
      ).toEqual([]);
      expect(
        ids.filter(id => rounds[id]!.sentMs > ms + PRECISION_MS),
        'later rounds',
      ).toEqual([]);
    }
  }
}
