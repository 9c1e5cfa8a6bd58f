import { setTimeout as pause } from 'node:timers/promises';
import { expect } from 'vitest';
import { randomElement } from '../../../src/lib/random.ts';
import type { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { fieldOf, type Reply, type Request } from '../../../src/tools/redis-client/resp-client.ts';
import { coterie } from '../../cli/coterie-process.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { freePorts } from '../../support/free-ports.ts';
import { retried, until } from '../../support/until.ts';
import { type Contents, Ledger } from './ledger.ts';
import { Machine, type Program } from './machine.ts';

const WRITE_INTERVAL_MS = 25;
const WRITE_TIMEOUT_MS = 3_000;
const POLL_MS = 200;

export const LARGE_FIELD_BYTES = 17 << 20;

export interface Backup {
  readonly file: Buffer;
  readonly contents: Contents;
  readonly shards: number;
}

/** The machines of an operator, a client that keeps writing to them, and the model of what they must have. */
export class Site {
  readonly random: SeededRandom;
  readonly ledger = new Ledger();
  readonly formerPasswords: string[] = [];
  members: readonly Machine[] = [];
  password = 'first';
  maxMemory = 0;
  shards = 1;
  backup: Backup | undefined;
  readonly #program: Program;
  readonly #root = temporaryDir();
  readonly #machines: Machine[] = [];
  readonly #steps: string[] = [];
  #writing: Promise<void> | undefined;
  #isWriting = false;

  constructor(program: Program, random: SeededRandom) {
    this.#program = program;
    this.random = random;
  }

  /** The end of each machine's log. */
  get logs(): string {
    return this.#machines.map(({ name, output }) => `--- ${name}\n${output.slice(-2_500)}`).join('\n');
  }

  anyMember(): Machine {
    return randomElement(this.random, this.members)!;
  }

  async addMachine(password = this.password): Promise<Machine> {
    const machine = new Machine(this.#program, this.#root, `n${this.#machines.length + 1}`, await freePorts(2));
    machine.edit(/^requirepass /, `requirepass ${password}`);
    this.#machines.push(machine);
    return machine;
  }

  /** Starts the first members, and the writer. */
  async open(size: number): Promise<void> {
    for (let i = 0; i < size; i++) this.members = [...this.members, await this.addMachine()];
    this.start(this.members);
    await this.untilHealthy();
    this.startWrites();
  }

  start(machines: readonly Machine[], flags: readonly string[] = []): void {
    for (const machine of machines) machine.start(this.members.length > 1 ? this.members : [], flags);
  }

  async stop(machines: readonly Machine[], signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await Promise.all(machines.map(machine => machine.stop(signal)));
  }

  async call(machine: Machine, ...words: readonly (string | Buffer)[]): Promise<Reply> {
    return (await machine.send(this.password, [words]))[0]!;
  }

  /** Repeats a command until it succeeds. */
  untilOk(machine: () => Machine, ...words: readonly string[]): Promise<void> {
    return until(
      words.join(' '),
      async () => {
        expect(await this.call(machine(), ...words)).toBe('OK');
        return true;
      },
      undefined,
      POLL_MS,
    );
  }

  /** Repeats the requests until none fails. */
  untilAllSucceed(machine: Machine, requests: readonly Request[]): Promise<readonly Reply[]> {
    return retried(async () => {
      const replies = await machine.send(this.password, requests);
      for (const reply of replies) if (reply instanceof Error) throw reply;
      return replies;
    });
  }

  cli(machine: Machine, command: string, ...flags: readonly string[]): ReturnType<typeof coterie> {
    return coterie([command, '-p', String(machine.port), ...flags], { COTERIE_PASSWORD: this.password });
  }

  /** The Raft groups as a member sees them. */
  async groups(machine: Machine): Promise<readonly Reply[]> {
    return (await this.call(machine, 'COTERIE', 'GROUPS')) as readonly Reply[];
  }

  // The writer

  startWrites(): void {
    this.#isWriting = true;
    this.#writing ??= this.#write();
  }

  async stopWrites(): Promise<void> {
    this.#isWriting = false;
    await this.#writing;
    this.#writing = undefined;
  }

  /** It takes no random numbers, so that the steps of a seed do not depend on its pace. */
  async #write(): Promise<void> {
    for (let turn = 0; this.#isWriting; turn++) {
      const keys = Array.from({ length: 4 }, () => this.ledger.begin('key'));
      const requests = keys.map(key => ['SET', key, key]);
      const machine = this.members[turn % this.members.length]!;
      const replies = await machine.send(this.password, requests, WRITE_TIMEOUT_MS).catch(() => []);
      for (const [i, key] of keys.entries()) if (replies[i] === 'OK') this.ledger.acknowledge(key);
      await pause(WRITE_INTERVAL_MS);
    }
  }

  // The checks

  /** Waits for a condition. Meanwhile no member may exit, or serve a client that has no password. */
  async whileGuarded(what: string, condition: () => Promise<boolean>): Promise<void> {
    let violation: string | undefined;
    const look = async (): Promise<boolean> => {
      for (const machine of this.members) {
        const [reply] = await machine.send(undefined, [['PING']]).catch(() => []);
        if (!machine.isRunning) violation = `${machine.name} has exited`;
        else if (reply === 'PONG') violation = `${machine.name} has lost its password`;
      }
      return violation !== undefined || condition();
    };
    await until(what, look, undefined, POLL_MS);
    if (violation !== undefined) throw new Error(violation);
  }

  /** Waits until these members serve, and each shard has all its voters. */
  untilHealthy(machines = this.members): Promise<void> {
    const count = this.members.length;
    const hasAllVoters = (group: Reply): boolean =>
      (fieldOf(group, 'members') as readonly Reply[]).map(member => fieldOf(member, 'voter')).join() ===
      Array(Math.min(3, count)).fill('yes').join();
    return this.whileGuarded('all members are healthy', async () => {
      for (const machine of machines) {
        expect(await this.cli(machine, 'status', '--ready', '--members', String(count))).toMatchObject({ stderr: '' });
        const groups = await this.groups(machine);
        expect(groups.map(hasAllVoters)).toEqual(Array(this.shards).fill(true));
      }
      return true;
    });
  }

  /** Compares the cluster with the model. */
  async check(): Promise<void> {
    await this.untilHealthy();
    for (const machine of this.members)
      await until(`${machine.name} has the last maxmemory`, async () => {
        const [, value] = (await this.call(machine, 'CONFIG', 'GET', 'maxmemory')) as readonly Reply[];
        return Number(value) === this.maxMemory;
      });
    const expected = [...this.ledger.contents].filter(([, expectation]) => expectation !== 'unknown');
    const isLarge = (key: string): boolean => key.startsWith('large');
    const requests = expected.map(([key]) => (isLarge(key) ? ['HSTRLEN', key, 'field'] : ['GET', key]));
    const replies = await this.untilAllSucceed(this.anyMember(), requests);
    const wrong = (expectation: string): number =>
      expected.filter(([key, each], i) => {
        const isThere = replies[i] === (isLarge(key) ? LARGE_FIELD_BYTES : key);
        return each === expectation && isThere !== (each === 'present');
      }).length;
    expect(wrong('present'), 'acknowledged keys that are lost').toBe(0);
    expect(wrong('absent'), 'keys that a restore should have removed').toBe(0);
  }

  /** Runs a step and checks its result. An error has the steps so far, and the logs. */
  async perform(name: string, step: (site: Site) => Promise<void>): Promise<void> {
    this.#steps.push(name);
    try {
      await step(this);
      await this.check();
    } catch (error) {
      throw new Error(`${this.#steps.join(', ')}: ${(error as Error).message}\n${this.logs}`, { cause: error });
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.stopWrites(), this.stop(this.#machines, 'SIGKILL')]);
  }
}
