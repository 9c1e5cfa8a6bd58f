import { LOST } from '../../dynamo/sessions/witness-search.ts';
import { randomElement, randomFraction } from '../../lib/random.ts';
import type { SeededRandom } from '../../lib/seeded-random.ts';
import { CLOCKS_MS } from '../checkers/flushes.ts';
import type { SimKey } from '../checkers/stored-key.ts';
import { isLocal, SIMULATED_KEYSPACES, type SimulationOptions } from '../options.ts';
import { QuorumScopes } from '../regions/quorum-scopes.ts';
import { STEADY_PACE } from '../workloads/client.ts';
import type { Behaviour, Checker, Connection, Findings, ReportedWorkload, Request } from '../workloads/workload.ts';
import type { SimProcess } from '../world/sim-process.ts';
import type { TimedLine, VirtualWorld } from '../world/virtual-world.ts';
import { type Collection, describeOperation, type FieldOperation } from './field-history.ts';
import { type Contents, FieldOrder } from './field-order.ts';
import { collectionsOf, type FieldRequest, FieldRequests } from './field-requests.ts';
import { FieldStores } from './field-stores.ts';

/** Only every fourth seed has flushes, because an unacknowledged flush excuses any missing field. */
const FLUSHING_SEEDS = 4;

/**
 * Replaces `CLOCKS_MS` when all clocks are correct. A burst of writes borrows timestamps from the next milliseconds.
 */
const CORRECT_CLOCKS_MS = 10;

/** The workload and checker for CRDT hashes, sets and sorted sets. */
export class FieldWorkload implements ReportedWorkload, Checker {
  readonly checker: Checker = this;
  readonly #world: VirtualWorld;
  /** For each key, the types as which clients write it. */
  readonly #typesOfKeys: readonly (readonly Collection[])[];
  readonly #collections: readonly Collection[];
  readonly #requests: FieldRequests;
  readonly #stores: FieldStores;
  /** By keyspace. */
  readonly #orders: ReadonlyMap<number, FieldOrder>;
  /** Undefined in a single region. */
  readonly #scopes: QuorumScopes | undefined;
  readonly #acknowledged = new Map<number, number>();
  readonly #counts = { answersChecked: 0, writesFoundAgain: 0, collected: 0 };

  constructor(world: VirtualWorld, { seed, keys, faults }: SimulationOptions) {
    this.#world = world;
    this.#typesOfKeys = [...new Set(world.keyspaces)].flatMap(db => collectionsOf(db, keys, seed));
    this.#collections = this.#typesOfKeys.flat();
    this.#requests = new FieldRequests(world.time, seed % FLUSHING_SEEDS === 0);
    this.#stores = new FieldStores(world, this.#collections);
    const hasWrongClocks = faults.skew + faults.drift + faults.jumps + faults['broken-clock'] > 0;
    const clocksMs = hasWrongClocks ? CLOCKS_MS : CORRECT_CLOCKS_MS;
    this.#scopes = world.regions && new QuorumScopes(world);
    const isRegional = (db: number): boolean => world.regions !== undefined && isLocal(db);
    this.#orders = new Map(
      SIMULATED_KEYSPACES.map(policy => [
        policy.db,
        new FieldOrder(policy, clocksMs, world.report, isRegional(policy.db)),
      ]),
    );
  }

  /** All records that clients may have written so far, newest first, since those converge last. */
  get keys(): readonly SimKey[] {
    const fields = this.#collections.flatMap(collection => [...collection.fields.values()]);
    fields.sort((a, b) => (b.writes[0]?.startMs ?? 0) - (a.writes[0]?.startMs ?? 0));
    const others = this.#collections.flatMap(each => [
      each.key,
      ...this.#stores.expiryRecordsOf(each),
      ...this.#stores.deletionRecordsOf(each),
    ]);
    return [...others, ...fields.map(({ record }) => record)];
  }

  /** Clients are assigned to keyspaces round-robin. In each, half of them use session tokens. A few keys are hot. */
  behaviourOf(index: number, random: SeededRandom): Behaviour {
    const { keyspaces } = this.#world;
    const db = keyspaces[index % keyspaces.length]!;
    const carriesSession = Math.floor(index / keyspaces.length) % 2 === 1;
    const all = this.#collections.filter(({ key }) => key.db === db);
    const keys = this.#typesOfKeys.filter(([first]) => first!.key.db === db);
    return {
      db,
      pace: STEADY_PACE,
      recordSession: carriesSession
        ? (connection, [token]) => this.#recordSession(index, db, connection, token)
        : undefined,
      next: connection => {
        const collection = randomElement(random, keys[Math.floor(keys.length * randomFraction(random) ** 3)]!)!;
        const request = this.#requests.next(random, collection);
        return [this.#begin(request, connection, request.command === 'flush' ? all : [collection])];
      },
    };
  }

  findings(): Findings {
    return { ...this.#counts, acknowledged: this.#acknowledged, writesSeenInStores: this.#stores.recordsSeen };
  }

  inspect(): void {
    this.#stores.checkFirstRecords();
  }

  processEnded(process: SimProcess, diskLost: boolean): void {
    this.#scopes?.processEnded(process);
    this.#stores.processEnded(process, diskLost);
  }

  checkConverged(): void {
    Object.assign(this.#counts, { writesFoundAgain: 0, collected: 0 });
    for (const collection of this.#collections) {
      const held = this.#stores.agreed(collection);
      if (!collection.isContested)
        this.#orders.get(collection.key.db)!.checkFinal(collection, held, this.#world.time.nowMs);
      this.#counts.writesFoundAgain += held.size;
      this.#counts.collected += collection.fields.size - held.size;
    }
    this.#stores.awaitSweeps();
  }

  /** @param name the name of a collection, or of one of its records. */
  linesOf(db: number, name: string): readonly TimedLine[] {
    const [keyName, fieldName] = name.split(' ');
    const matters = ({ command, fields }: FieldOperation): boolean => {
      if (fieldName === undefined || fields.some(field => field.name === fieldName)) return true;
      return fields.length === 0 && command !== 'read' && (command !== 'ttl' || fieldName === '(expiry)');
    };
    const types = this.#collections.filter(({ key }) => key.db === db && key.name === keyName);
    const operations = new Set(types.flatMap(each => each.operations.filter(matters)));
    return [...operations].map(operation => [operation.startMs, describeOperation(operation)]);
  }

  #begin(request: FieldRequest, { name, node }: Connection, collections: readonly Collection[]): Request {
    const { time } = this.#world;
    const operation: FieldOperation = {
      ...request,
      connection: name,
      node,
      scope: this.#scopes?.at(node),
      startMs: time.nowMs,
      acknowledgedMs: Number.POSITIVE_INFINITY,
      outcome: undefined,
      reply: undefined,
    };
    for (const collection of collections) collection.began(operation);
    return {
      commands: [request.args.map(arg => Buffer.from(arg))],
      isUnbounded: request.command === 'flush',
      mixesTypes: collections.some(({ isContested }) => isContested),
      ended: (outcome, reply) => {
        operation.outcome = outcome;
        operation.reply = Array.isArray(reply) && request.command === 'read' ? `${reply.length} words` : reply;
        if (outcome === 'ok') this.#acknowledge(collections[0]!, operation, reply);
        else if (reply instanceof Error && reply.message.startsWith(LOST))
          this.#orders.get(collections[0]!.key.db)!.afterLoss.add(name);
      },
      describe: () => describeOperation(operation),
    };
  }

  #acknowledge(collection: Collection, operation: FieldOperation, reply: unknown): void {
    const { db } = collection.key;
    operation.acknowledgedMs = this.#world.time.nowMs;
    const order = this.#orders.get(db)!;
    order.acknowledged(operation);
    if (operation.command === 'write') this.#acknowledged.set(db, (this.#acknowledged.get(db) ?? 0) + 1);
    if (collection.isContested || (operation.command !== 'read' && operation.command !== 'ttl')) return;
    this.#counts.answersChecked++;
    if (operation.command === 'ttl') order.checkExpiry(collection, operation, reply as number);
    else order.checkRead(collection, operation, contentsIn(collection, operation, reply as readonly unknown[]));
  }

  #recordSession(client: number, db: number, connection: string, token: string | undefined): (reply: unknown) => void {
    const order = this.#orders.get(db)!;
    return reply => {
      if (reply instanceof Error) return;
      if (token === undefined) order.tokenMade(connection, `${client} ${reply}`);
      else order.tokenTaken(connection, `${client} ${token}`);
    };
  }
}

function contentsIn({ type }: Collection, { fields }: FieldOperation, reply: readonly unknown[]): Contents {
  const strings = reply.map(String);
  if (fields.length > 0) {
    const isThere = (i: number): boolean => reply[i] !== null && reply[i] !== 0;
    return new Map(fields.flatMap(({ name }, i) => (isThere(i) ? [[name, type === 'set' ? '' : strings[i]!]] : [])));
  }
  if (type === 'set') return new Map(strings.map(member => [member, '']));
  return new Map(Array.from({ length: strings.length / 2 }, (_, i) => [strings[2 * i]!, strings[2 * i + 1]!]));
}
