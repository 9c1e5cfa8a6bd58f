import type { RegisteredCommand } from '../../../src/commands/core/registered-command.ts';
import { MAX_FIELDS } from '../../../src/records/crdt/limits.ts';
import { CommandGenerator } from '../commands/command-generator.ts';
import { commandOf, dataCommands, keysOf, kindsFor } from '../commands/command-table.ts';
import { BYTES_PER_ELEMENT, type Key, KeyPool } from '../commands/key-pool.ts';
import type { Workload } from '../load.ts';
import type { NodeProcess } from '../node-process.ts';
import { EVENTUAL, QUORUM, STRONG } from '../outcome.ts';
import type { Args } from '../resp.ts';
import type { Rng } from '../rng.ts';
import { MAX_VALUE_BYTES } from '../sizes.ts';
import { type Stage, tagged } from '../stage.ts';
import { TwinConnection } from './twin-connection.ts';

const MAX_ELEMENTS = 40_000;
const MAX_PIPELINE = 200;
const MAX_BATCH_WORK = 5_000;
/** A key is replaced once its commands have cost this much work. */
const MAX_KEY_WORK = 60_000;
const MAX_EXPIRY_MS = 300;
const BACKOFF_MS = 30;

/**
 * A client that sends random commands on keys of its own, and expects Redis's replies.
 *
 * In the strong keyspace it moves from node to node. In the others it stays at one, because only that node is sure to
 * have all its writes; where one replica acknowledges a write, it abandons its keys when that node crashes.
 *
 * In database 0, scripts and some commands run at the first owner, and the rest on the client's node. Only the session
 * orders them, so a client that uses both abandons its keys with its connection, and rests during a fault.
 */
export class ComparedClient implements Workload {
  readonly name: string;
  readonly isHeavy = true;
  readonly #stage: Stage;
  readonly #db: number;
  readonly #rng: Rng;
  readonly #pool: KeyPool;
  readonly #generator: CommandGenerator;
  readonly #commands: readonly RegisteredCommand[];
  readonly #expiring = new Set<string>();
  readonly #hasScripts: boolean;
  readonly #needsSession: boolean;
  #disturbancesSeen = 0;
  #node: NodeProcess;
  #disconnectionsSeen = 0;
  #lossesSeen = 0;
  #twin: TwinConnection | undefined;

  /** @param hasScripts whether it sends scripts, and the commands that run as they do. */
  constructor(name: string, stage: Stage, db: number, node: NodeProcess, rng: Rng, hasScripts = true) {
    this.#hasScripts = hasScripts;
    this.#needsSession = hasScripts && db === EVENTUAL;
    this.name = name;
    this.#stage = stage;
    this.#db = db;
    this.#node = node;
    this.#rng = rng;
    const elements = db === STRONG ? MAX_ELEMENTS : MAX_FIELDS + 2_000;
    this.#pool = new KeyPool(`${tagged(stage, name)}:`, rng, { elements, valueBytes: MAX_VALUE_BYTES });
    this.#generator = new CommandGenerator(rng, this.#pool);
    // With shards, a transaction or script cannot have a command on all keys.
    this.#commands = dataCommands(db)
      .filter(({ hasKeys }) => hasKeys || !stage.isSharded)
      .filter(({ inSlotTransaction }) => hasScripts || inSlotTransaction !== 'only');
  }

  async step(): Promise<void> {
    if (this.#twin?.ours.isClosed) await this.#node.explainClose(this.#db, this.#disconnectionsSeen, this.name);
    const twin = this.#connect();
    if (twin === undefined) return this.#stage.watchdog.pause(BACKOFF_MS);
    const rng = this.#rng;
    if (rng.chance(0.02)) {
      await twin.runAndLeave(this.#draw());
      if (this.#needsSession) this.#abandonKeys();
      return this.#disconnect();
    }
    const worn = this.#pool.keys.find(key => key.work > MAX_KEY_WORK);
    if (worn !== undefined || rng.chance(0.02)) await this.#expire(twin, worn ?? rng.pick(this.#pool.keys));
    else if (rng.chance(0.08)) await twin.compareContent(rng.pick(this.#pool.keys).name);
    else if (rng.chance(0.01)) await twin.compareScan();
    else if (!(await twin.run(this.#draw()))) await this.#stage.watchdog.pause(BACKOFF_MS);
  }

  async finish(): Promise<void> {
    this.#forgetLostWrites();
    this.#disconnect();
    await this.#stage.watchdog.pause(MAX_EXPIRY_MS);
  }

  /** One command, or a pipeline. Most commands of a pipeline are on the same key. */
  #draw(): Args[] {
    const rng = this.#rng;
    const first = rng.pick(this.#commands);
    const key = this.#generator.keyFor(first);
    const isSupported =
      this.#db === STRONG || (key.kind === 'hyperloglog' ? this.#hasScripts : !['list', 'stream'].includes(key.kind));
    if (isSupported && rng.chance(key.work === 0 ? 0.7 : 0.1)) {
      const filling = this.#generator.fill(key);
      for (const args of filling) this.#charge(args);
      return filling;
    }
    const related = this.#commandsFor(key);
    const commands = [this.#call(first, key)];
    const count = rng.chance(0.4) ? 1 : rng.logUniform(MAX_PIPELINE);
    for (let work = this.#charge(commands[0]!); commands.length < count && work < MAX_BATCH_WORK;) {
      const command = rng.pick(rng.chance(0.8) ? related : this.#commands);
      commands.push(this.#call(command, related.includes(command) ? key : this.#generator.keyFor(command)));
      work += this.#charge(commands.at(-1)!);
    }
    return commands;
  }

  #call(command: RegisteredCommand, key: Key): Args {
    const args = this.#generator.call(command, key);
    return this.#hasScripts || !args.includes('IFEQ') ? args : this.#call(command, key);
  }

  /** Estimates the work of a command, and adds it to that of its keys. */
  #charge(args: Args): number {
    const keys = keysOf(args).flatMap(name => this.#pool.find(name) ?? []);
    const visited = commandOf(args).has('fast') ? 0 : keys.reduce((sum, key) => sum + key.weight, 0);
    const work = args.reduce((sum, arg) => sum + 1 + arg.length / BYTES_PER_ELEMENT, visited);
    // A command on several keys may copy one into the other.
    const weight = commandOf(args).isWrite ? Math.max(...keys.map(key => key.weight)) : 0;
    for (const key of keys) {
      key.work += work;
      key.weight = Math.max(key.weight, weight);
    }
    return work;
  }

  #commandsFor({ kind }: Key): readonly RegisteredCommand[] {
    const fitting = this.#commands.filter(command => command.hasKeys && kindsFor(command).includes(kind));
    const specific = fitting.filter(({ definition }) => !['generic', 'server'].includes(definition.group));
    return specific.length > 0 && this.#rng.chance(0.7) ? specific : fitting;
  }

  /** Lets a key expire soon. The final check expects it to be gone. */
  async #expire(twin: TwinConnection, { name }: Key): Promise<void> {
    this.#expiring.add(name);
    this.#pool.replace(name);
    await twin.run([['PEXPIRE', name, `${this.#rng.logUniform(MAX_EXPIRY_MS)}`]]);
  }

  #connect(): TwinConnection | undefined {
    const { cluster, disturbances } = this.#stage;
    if (this.#needsSession && disturbances !== this.#disturbancesSeen) this.#disconnect();
    if (this.#node.disconnections(this.#db) !== this.#disconnectionsSeen) this.#disconnect();
    if (this.#twin !== undefined) return this.#twin;
    this.#forgetLostWrites();
    if (this.#db === STRONG) this.#node = this.#rng.pick(cluster.nodes);
    if (!this.#node.isReady || (this.#needsSession && disturbances % 2 === 1)) return undefined;
    this.#disconnectionsSeen = this.#node.disconnections(this.#db);
    this.#twin = new TwinConnection(
      this.#stage,
      this.#node,
      this.#db,
      this.#pool,
      this.#rng,
      this.#expiring,
      this.#hasScripts,
    );
    return this.#twin;
  }

  #disconnect(): void {
    this.#twin?.close();
    this.#twin = undefined;
  }

  #forgetLostWrites(): void {
    const { disturbances } = this.#stage;
    const mayHaveLost = this.#needsSession
      ? disturbances !== this.#disturbancesSeen
      : this.#db !== STRONG && this.#db !== QUORUM && this.#node.losses !== this.#lossesSeen;
    this.#disturbancesSeen = disturbances;
    this.#lossesSeen = this.#node.losses;
    if (mayHaveLost) this.#abandonKeys();
  }

  #abandonKeys(): void {
    for (const name of [...this.#pool.keys.map(key => key.name), ...this.#expiring]) {
      this.#stage.uncertainKeys.add(name);
      this.#pool.replace(name);
    }
  }
}
