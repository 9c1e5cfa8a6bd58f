import type { RegisteredCommand } from '../../../src/commands/core/registered-command.ts';
import type { Result } from '../commands/batch.ts';
import { CommandGenerator } from '../commands/command-generator.ts';
import { commandOf, dataCommands, keysOf, kindsFor, needsItsKind } from '../commands/command-table.ts';
import { type Key, KeyPool, type Kind } from '../commands/key-pool.ts';
import type { Connection } from '../connection.ts';
import { type Content, contentsOf } from '../contents.ts';
import type { NodeProcess } from '../node-process.ts';
import { outcomeOf, QUORUM } from '../outcome.ts';
import { type Args, shown, shownCommand, succeeded } from '../resp.ts';
import { type Rng, times } from '../rng.ts';
import { historyOf, remember, type Stage } from '../stage.ts';
import { Finding } from '../watchdog.ts';
import { Reference } from './reference.ts';
import { decodeReplies, encodeRequest, type Request } from './request.ts';

const OTHER_KINDS: readonly Kind[] = ['list', 'stream', 'geo'];
/** Within the limits of a transaction, and small enough that simultaneous commands meet on the same members. */
const SIZES = { elements: 640, valueBytes: 200, paddingBytes: 900 };
const MAX_COMMANDS = 6;
const MAX_EXPIRY_MS = 20;

/** A client of each node, all on the same keys of one slot. They expect what one Redis can produce. */
export class SameKeysClients {
  readonly #stage: Stage;
  readonly #db: number;
  readonly #rng: Rng;
  readonly #keys: readonly Key[];
  readonly #generator: CommandGenerator;
  readonly #commands: readonly RegisteredCommand[];
  readonly #reference: Reference;
  #clients: readonly Connection[] = [];
  /** For requests that are not routed to the first owner. These read all running replicas of an eventual keyspace. */
  #readers: readonly Connection[] = [];
  #turn = 0;

  constructor(tag: string, stage: Stage, db: number, rng: Rng) {
    this.#stage = stage;
    this.#db = db;
    this.#rng = rng;
    const pool = new KeyPool(`{${tag}}:`, rng, SIZES);
    this.#keys = pool.keys;
    this.#generator = new CommandGenerator(rng, pool);
    // Together these would make decimal fractions, whose sums Redis rounds.
    const omitted = rng.pick([['incrbyfloat'], ['append', 'setrange']]);
    this.#commands = dataCommands(db)
      .filter(({ hasKeys, inSlotTransaction }) => hasKeys && inSlotTransaction !== 'never')
      .filter(({ name, definition }) => definition.group !== 'geo' && !omitted.includes(name));
    this.#reference = new Reference(stage.connectToRedis(db));
  }

  /** Makes the steps through these nodes, which must be all that are running, and then compares all keys. */
  async run(nodes: readonly NodeProcess[], steps: number): Promise<void> {
    const rng = this.#rng;
    this.#clients = nodes.map(node => node.connect(this.#db));
    this.#readers = nodes.map(node => node.connect(this.#db));
    const level = this.#db === QUORUM ? 'QUORUM' : `${nodes.length}`;
    for (const reader of this.#readers) await reader.must('COTERIE', 'CONSISTENCY', 'READ', level);
    for (let step = 0; step < steps; step++) {
      const key = rng.pick(this.#keys.filter(({ kind }) => !OTHER_KINDS.includes(kind)));
      if (rng.chance(0.05)) await this.#expire(key);
      else if (rng.chance(0.1)) await this.#runAlone({ form: 'pipeline', commands: this.#generator.fill(key) });
      for (const _ of nodes) await this.#runAlone(this.#draw(key));
      await this.#race(nodes.map(() => this.#drawRouted(key)));
    }
    const names = this.#keys.map(({ name }) => name);
    this.#expectNo(await this.#reference.compare(names, await this.#contentsOf(names)), names);
    for (const connection of [...this.#clients, ...this.#readers]) connection.close();
  }

  #draw(key: Key): Request {
    const rng = this.#rng;
    const fits = (kind: Kind): boolean => kind === key.kind || (key.kind === 'mixed' && !needsItsKind(kind));
    const fitting = this.#commands.filter(command => kindsFor(command).some(fits));
    const specific = fitting.filter(({ definition }) => definition.group !== 'generic');
    const commands = times(rng.logUniform(MAX_COMMANDS), () => {
      if (rng.chance(0.9)) return this.#generator.call(rng.pick(rng.chance(0.75) ? specific : fitting), key);
      const other = rng.pick(this.#commands);
      return this.#generator.call(other, this.#generator.keyFor(other));
    });
    const form = rng.pick(['pipeline', 'pipeline', 'multi', 'script'] as const);
    // Lua rounds integers above 2^53.
    const hasLongIntegers = commands.some(args => args.includes('u63') || args.includes('i64'));
    return { form: form === 'script' && hasLongIntegers ? 'multi' : form, commands };
  }

  #drawRouted(key: Key): Request {
    for (;;) {
      const request = this.#draw(key);
      if (isRouted(request) && (request.form !== 'pipeline' || request.commands.length === 1)) return request;
    }
  }

  /** Sends the request through the next node. */
  async #runAlone(request: Request): Promise<void> {
    const connections = isRouted(request) ? this.#clients : this.#readers;
    const sentAtMs = Date.now();
    const results = await this.#send(connections[this.#turn++ % connections.length]!, request);
    this.#expectNo(await this.#reference.replay(results, sentAtMs), request.commands.flatMap(keysOf));
    this.#stage.tally.add('compared', results.length);
  }

  /** Sends one request through each node at once. */
  async #race(requests: readonly Request[]): Promise<void> {
    const sentAtMs = Date.now();
    const results = await Promise.all(requests.map((request, i) => this.#send(this.#clients[i]!, request)));
    const keys = [...new Set(requests.flatMap(({ commands }) => commands.flatMap(keysOf)))];
    this.#expectNo(await this.#reference.serialize(results, sentAtMs, keys, await this.#contentsOf(keys)), keys);
    this.#stage.tally.add('races');
  }

  async #expire({ name }: Key): Promise<void> {
    const ttlMs = this.#rng.between(1, MAX_EXPIRY_MS);
    await this.#runAlone({ form: 'pipeline', commands: [['PEXPIRE', name, `${ttlMs}`]] });
    await this.#stage.watchdog.pause(ttlMs + MAX_EXPIRY_MS);
  }

  async #send(connection: Connection, request: Request): Promise<readonly Result[]> {
    const replies = decodeReplies(request, await connection.pipeline(encodeRequest(request)));
    return request.commands.map((args, i) => {
      const reply = replies[i];
      remember(this.#stage, keysOf(args), `${connection.peer}, ${request.form}`, args, reply);
      if (outcomeOf(reply, this.#db) !== 'ran')
        throw new Finding(`${connection.peer} answered ${shownCommand(args)} with ${shown(reply)}, without a fault`);
      this.#stage.tally.add(succeeded(reply) ? `command ${commandOf(args).fullName}` : 'errors as in Redis');
      return { args, sent: args, reply, outcome: 'ran' };
    });
  }

  async #contentsOf(keys: readonly string[]): Promise<readonly Content[]> {
    const reader = this.#rng.pick(this.#readers);
    const contents = await contentsOf(reader, keys);
    if (contents === undefined) throw new Finding(`${reader.peer} is unavailable without a fault`);
    return contents;
  }

  #expectNo(difference: string | undefined, keys: readonly string[]): void {
    if (difference !== undefined)
      throw new Finding(`In database ${this.#db}, ${difference}${historyOf(this.#stage, keys)}`);
  }
}

/** Whether the first owner decides each reply. Reads are not routed, and commands on several keys begin with reads. */
function isRouted({ form, commands }: Request): boolean {
  if (form === 'script') return true;
  const writes = (args: Args): boolean => commandOf(args).isWrite && !(args[0] === 'GETEX' && args.length === 2);
  return form === 'multi' ? commands.some(writes) : commands.every(args => writes(args) && keysOf(args).length === 1);
}
