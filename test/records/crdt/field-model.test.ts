import { describe, expect, it } from 'vitest';
import { Actors } from '../../../src/cluster/clocks/actors.ts';
import { HybridClock } from '../../../src/cluster/clocks/hybrid-clock.ts';
import { transactionOf } from '../../../src/commands/core/key-operation.ts';
import { RETHROW } from '../../../src/commands/dispatch/command-failures.ts';
import { knownCommand } from '../../../src/commands/execution/command-lookup.ts';
import type { TransactionHost } from '../../../src/engine-host/engine-host.ts';
import { KeyspaceEvents } from '../../../src/engine-host/keyspace-events.ts';
import { fieldKeyOf } from '../../../src/lib/field-key.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { WorkingMemory } from '../../../src/lib/working-memory.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { CrdtCollections } from '../../../src/records/crdt/crdt-collections.ts';
import { nameOf } from '../../../src/records/crdt/field-names.ts';
import type { Effect, Rules } from '../../../src/records/transactions/effect.ts';
import { Transactions } from '../../../src/records/transactions/transactions.ts';
import { ScriptCache } from '../../../src/scripting/scripts/script-cache.ts';
import { unitsOf } from '../../../src/storage/operations/increment.ts';
import { NO_RECORD, RecordStore } from '../../../src/storage/record-store.ts';
import { ConflictJournal } from '../../../src/storage/records/conflict-journal.ts';
import { latin1Of } from '../../../src/storage/records/counter-crdt.ts';
import { mergeRecords } from '../../../src/storage/records/merge-records.ts';
import { DELETED, NEVER, type StoredRecord } from '../../../src/storage/records/record.ts';
import { isSameVersion, stampOf, versionOf } from '../../../src/storage/records/versions.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { SLOW, seedCount } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { type FieldCommand, valueByDefinition } from './field-model.ts';

const SEEDS = seedCount(5_000, 300);
const STEPS = 40;

const KEY = Buffer.from('h');
const SLOT = slotOf(KEY);
const FIELD_KEY = fieldKeyOf(KEY, nameOf('hash', Buffer.from('f')));
const actors = new Actors();
const RULES: Rules = {
  hasPeers: false,
  deletesMissingKeys: false,
  deletesMissingFields: false,
  repeatsDeletions: false,
};

/** A version of the field, and the commands that it consists of. */
interface Version {
  readonly record: StoredRecord;
  readonly commands: ReadonlySet<FieldCommand>;
}

/** The product's store and commands, beside the commands that the definition needs. */
class Replica {
  readonly #store = new RecordStore({ actors, hashKey: [1, 2] });
  readonly #transactions: Transactions;
  readonly #place = [SLOT, this.#store.hashOf(FIELD_KEY), FIELD_KEY] as const;
  readonly #name: string;
  #commands: ReadonlySet<FieldCommand> = new Set();
  #stamp = 0;

  constructor(name: string) {
    const collections = new CrdtCollections(this.#store, new ConflictJournal(0));
    this.#transactions = new Transactions({ policy: EVENTUAL, store: this.#store, collections }, hostOf(name));
    this.#name = name;
  }

  get version(): Version | undefined {
    const ref = this.#store.find(...this.#place);
    return ref === NO_RECORD ? undefined : { record: this.#store.records.read(ref), commands: this.#commands };
  }

  reset(): void {
    this.#store.remove(...this.#place);
    this.#commands = new Set();
    this.#stamp = 0;
  }

  /** @param clock the timestamp that this node's clock would give. */
  run(kind: FieldCommand['kind'], number: number, clock: number): void {
    const line = { set: `HSET h f ${number}`, add: `HINCRBY h f ${number}`, delete: 'HDEL h f' }[kind];
    const [change] = this.#call(line).changes;
    if (change === undefined) return;
    const { mutation } = change;
    const dot = { actor: actors.intern(this.#name), stamp: Math.max(this.#stamp + 1, clock) };
    if (mutation.kind === 'set') this.#store.putValue(...this.#place, mutation.value, dot.stamp, dot.actor, NEVER);
    if (mutation.kind === 'add') this.#store.addUnits(...this.#place, unitsOf(mutation), dot, 1);
    if (mutation.kind === 'expire') this.#store.setExpiry(...this.#place, mutation.atMs, dot.stamp, dot.actor);
    this.#stamp = dot.stamp;
    const command = { kind, number, stamp: dot.stamp, actor: this.#name, seen: this.#commands };
    this.#commands = new Set([...this.#commands, command]);
  }

  receive({ record, commands }: Version): void {
    const held = this.version?.record;
    this.#store.merge(...this.#place, record);
    this.#stamp = Math.max(this.#stamp, stampOf(record));
    this.#commands = new Set([...this.#commands, ...commands]);
    if (held !== undefined && !isSame(this.version!.record, mergeRecords(actors, held, record)))
      throw new Error('the store differs from mergeRecords');
  }

  /** @param commands by default those that have reached this replica. */
  check(commands = this.#commands): void {
    const { outcome } = this.#call('HGET h f');
    const shown = outcome.status === 'replied' ? outcome.reply.toString().split('\r\n')[1] || undefined : outcome;
    const expected = valueByDefinition(commands);
    if (shown !== expected) throw new Error(`${this.#name} shows ${shown}, but it is ${expected}`);
  }

  #call(line: string): Effect {
    const args = line.split(' ').map(word => Buffer.from(word));
    const target = { db: 0, slot: SLOT, key: KEY, need: 1, readNeed: 1 };
    return this.#transactions.run(transactionOf({ command: knownCommand(args), args }, 2, target), RULES);
  }
}

/** What commands on a hash need of a node. Its time stands still. */
function hostOf(actor: string): TransactionHost {
  const host: Partial<Record<keyof TransactionHost, unknown>> = {
    actors,
    actor,
    clock: { wallMs: () => 1 },
    stamps: new HybridClock(),
    scripts: new ScriptCache(),
    workingMemory: new WorkingMemory(),
    keyspaceEvents: new KeyspaceEvents(() => {}),
    commandFailed: RETHROW,
    countReads: () => {},
    later: () => {},
  };
  return host as TransactionHost;
}

function isSame(a: StoredRecord, b: StoredRecord): boolean {
  const [valueA, valueB] = [a, b].map(({ value }) => value && latin1Of(value));
  return isSameVersion(versionOf(a), versionOf(b)) && valueA === valueB;
}

const replicas = ['n1', 'n2', 'n3', 'n4'].map(name => new Replica(name));

/** Runs random commands at replicas whose clocks differ, and delivers old versions in any order. */
function runHistory(seed: number): readonly Version[] {
  const random = new SeededRandom(seed);
  const pick = <T>(from: readonly T[]): T => from[random.uint32() % from.length]!;
  const kinds = seed % 4 === 0 ? (['set', 'delete'] as const) : (['set', 'add', 'delete'] as const);
  const versions: Version[] = [];
  for (const replica of replicas) replica.reset();
  for (let step = 0; step < STEPS; step++) {
    const replica = pick(replicas);
    if (versions.length > 0 && random.uint32() % 2 === 0) replica.receive(pick(versions.slice(-8)));
    else replica.run(pick(kinds), (random.uint32() % 9) - 4, 3 * step + (random.uint32() % 30));
    replica.check();
    if (replica.version !== undefined) versions.push(replica.version);
  }
  // Like anti-entropy, this sends a record only if the versions differ.
  for (const from of [...replicas, ...replicas])
    for (const to of replicas) {
      const [sent, held] = [from.version, to.version];
      if (sent && !isSameVersion(versionOf(sent.record), held && versionOf(held.record))) to.receive(sent);
    }
  for (const replica of replicas) replica.check(new Set(versions.flatMap(({ commands }) => [...commands])));
  return versions;
}

function runHistories(count: number): void {
  for (let seed = 1; seed <= count; seed++) runHistory(seed);
}

describe('the records of a field', () => {
  it('match the definition, at every step and after the replicas have converged', SLOW, () => runHistories(SEEDS));

  it('merge commutatively and idempotently', SLOW, () => {
    const merge = (a: StoredRecord, b: StoredRecord): StoredRecord => mergeRecords(actors, a, b);
    for (let seed = 1; seed <= SEEDS / 3; seed++) {
      const records = runHistory(seed).map(({ record }) => record);
      for (const [i, a] of records.entries()) {
        const [b, c] = [records[(i + 3) % records.length]!, records[(i * 7) % records.length]!];
        const laws = [
          isSame(merge(a, b), merge(b, a)),
          isSame(merge(merge(a, b), c), merge(a, merge(b, c))),
          isSame(merge(merge(a, b), b), merge(a, b)),
        ];
        expect({ seed, laws }).toEqual({ seed, laws: [true, true, true] });
      }
    }
  });

  it('differ from the definition if a deletion wins by its own timestamp, as that of a string does', () => {
    plant(RecordStore.prototype, 'setExpiry', {
      value(
        this: RecordStore,
        slot: number,
        hash: number,
        key: Uint8Array,
        atMs: number,
        stamp: number,
        actor: number,
      ) {
        expect(atMs).toBe(DELETED);
        return this.putValue(slot, hash, key, undefined, stamp, actor, NEVER);
      },
    });
    expect(() => runHistories(50)).toThrow(/shows .*, but it is/);
  });
});
