import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import { randomChance, randomFraction } from '../../lib/random.ts';
import type { SeededRandom } from '../../lib/seeded-random.ts';
import { sum } from '../../lib/sum.ts';
import { textOfUnits } from '../../protocol/redis/decimals.ts';
import { nameOf } from '../../records/crdt/field-names.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import { type ActorTotal, isRaise } from '../../storage/records/counter-crdt.ts';
import { type SimKey, toSimKey } from '../checkers/stored-key.ts';
import { storedKeyspace } from '../checkers/stored-keyspace.ts';
import { SIMULATED_KEYSPACES } from '../options.ts';
import { toArgs } from '../strong/client-replies.ts';
import type { SimProcess } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { STEADY_PACE } from './client.ts';
import type { Behaviour, Checker, Findings, ReportedWorkload, Request } from './workload.ts';

const KINDS = ['string', 'field', 'hyperloglog', 'drained'] as const;
const KEYS_PER_KEYSPACE = 32;

interface Tally {
  /** For a field, its bytes are those of the field's record. */
  readonly key: SimKey;
  readonly kind: (typeof KINDS)[number];
  sent: number;
  acknowledged: number;
  /** For each running process, the increments of each actor and generation that its store has had. */
  readonly held: Map<SimProcess, Map<string, number>>;
}

/** A stored total, with the name of its actor. */
interface NamedTotal extends ActorTotal {
  readonly writer: string;
}

/**
 * Counters, fields and HyperLogLogs that outlive many processes. Once the replicas have converged:
 *
 * - A counter has each increment at most once. Unless it is deleted now and then, it has all that a surviving process
 *   has held, and with a quorum all that were acknowledged.
 * - A process that has updated a key after a rest has left at most two totals of its node in that generation.
 */
export class TotalsWorkload implements ReportedWorkload, Checker {
  readonly checker: Checker = this;
  readonly #world: VirtualWorld;
  readonly #tallies: readonly Tally[];
  readonly #acknowledged = new Map<number, number>();
  /** The state of the cluster at the end of the last rest. */
  #rest: { readonly processes: readonly SimProcess[]; readonly epoch: number; readonly stamp: Stamp } | undefined;
  #folded = 0;
  #seen = 0;

  constructor(world: VirtualWorld) {
    this.#world = world;
    this.#tallies = world.keyspaces.flatMap(db =>
      Array.from({ length: KEYS_PER_KEYSPACE }, (_, i): Tally => {
        const kind = KINDS[i % KINDS.length]!;
        const key = toSimKey(db, `${kind}:${i}`);
        const bytes = kind === 'field' ? fieldKeyOf(key.bytes, nameOf('hash', Buffer.from('f'))) : key.bytes;
        return { key: { ...key, bytes }, kind, sent: 0, acknowledged: 0, held: new Map() };
      }),
    );
  }

  get keys(): readonly SimKey[] {
    return this.#tallies.map(({ key }) => key);
  }

  behaviourOf(index: number, random: SeededRandom): Behaviour {
    const { keyspaces } = this.#world;
    const db = keyspaces[index % keyspaces.length]!;
    const tallies = this.#tallies.filter(({ key }) => key.db === db);
    // The later keys are rare, so their folds fall into the middle of a storm.
    const pick = (): Tally => tallies[Math.floor(randomFraction(random) ** 3 * tallies.length)]!;
    return { db, pace: STEADY_PACE, next: () => [this.#request(pick(), random)] };
  }

  #request(tally: Tally, random: SeededRandom): Request {
    const { db, name } = tally.key;
    const update = {
      string: ['INCR', name],
      field: ['HINCRBY', name, 'f', '1'],
      hyperloglog: ['PFADD', name, String(tally.sent)],
      drained: randomChance(random, 0.2) ? ['DEL', name] : ['INCR', name],
    }[tally.kind];
    tally.sent++;
    return {
      commands: [toArgs(update)],
      ended: outcome => {
        if (outcome !== 'ok') return;
        tally.acknowledged++;
        this.#acknowledged.set(db, (this.#acknowledged.get(db) ?? 0) + 1);
      },
      describe: () => update.join(' '),
    };
  }

  hasRested(): void {
    const { machines, epochs } = this.#world;
    const stamps = this.#tallies.flatMap(({ key }) => this.#convergedTotals(key).map(({ stamp }) => stamp));
    this.#rest = { processes: machines.running(), epoch: epochs.latest, stamp: Math.max(NO_STAMP, ...stamps) };
  }

  inspect(): void {
    for (const { key, held } of this.#tallies.filter(mustKeepIncrements))
      for (const process of this.#world.machines.running()) {
        const counts = held.getOrInsertComputed(process, () => new Map());
        for (const total of totalsIn(process, key).filter(({ isFolded }) => !isFolded))
          counts.set(`${total.writer} ${total.since}`, countOf(total));
      }
  }

  processEnded(process: SimProcess): void {
    for (const { held } of this.#tallies) held.delete(process);
  }

  checkConverged(): void {
    for (const tally of this.#tallies) {
      const totals = this.#convergedTotals(tally.key);
      if (totals.length > 0) this.#seen++;
      this.#folded += totals.filter(({ isFolded }) => isFolded).length;
      this.#checkSum(tally, sum(totals.map(countOf)));
      if (tally.kind !== 'drained') this.#checkFolded(tally.key, totals);
    }
  }

  #checkSum(tally: Tally, value: number): void {
    const { key, sent, acknowledged, held } = tally;
    const { db, name } = key;
    const { machines, regions, report } = this.#world;
    const counts = new Map<string, number>();
    for (const process of machines.running())
      for (const [id, count] of held.get(process) ?? []) counts.set(id, Math.max(count, counts.get(id) ?? 0));
    const { policy, sloppy } = SIMULATED_KEYSPACES.find(each => each.db === db)!;
    const hasQuorum = policy === 'quorum' && !sloppy && regions === undefined && mustKeepIncrements(tally);
    const least = Math.max(sum([...counts.values()]), hasQuorum ? acknowledged : 0);
    if (value >= least && value <= sent) return;
    report({ kind: 'wrong-sum', what: `${name} in db ${db} is ${value}, not ${least} to ${sent}`, key: { db, name } });
  }

  /** A ring change makes each process wait again. */
  #checkFolded({ db, name }: SimKey, totals: readonly NamedTotal[]): void {
    const { machines, epochs, report } = this.#world;
    const rest = this.#rest;
    if (rest?.epoch !== epochs.latest) return;
    const rested = machines.running().filter(process => rest.processes.includes(process));
    for (const own of totals.filter(({ stamp }) => stamp > rest.stamp)) {
      const node = nodeOfActor(own.writer);
      if (!rested.some(process => process.name === node)) continue;
      const isAlike = (total: NamedTotal): boolean => (isRaise(own) ? isRaise(total) : total.since === own.since);
      const { length } = totals.filter(total => nodeOfActor(total.writer) === node && isAlike(total));
      if (length > 2)
        report({ kind: 'not-folded', what: `${name} in db ${db} has ${length} totals of ${node}`, key: { db, name } });
    }
  }

  #convergedTotals(key: SimKey): readonly NamedTotal[] {
    const isOwner = ({ node }: SimProcess): boolean =>
      storedKeyspace(node, key.db)?.placement.ownsSlot(key.slot) === true;
    return totalsIn(this.#world.machines.running().find(isOwner)!, key);
  }

  findings(): Findings {
    return {
      acknowledged: this.#acknowledged,
      answersChecked: 0,
      writesFoundAgain: this.#folded,
      writesSeenInStores: this.#seen,
      collected: 0,
    };
  }
}

function mustKeepIncrements({ kind }: Tally): boolean {
  return kind === 'string' || kind === 'field';
}

function countOf({ sum, replaced }: ActorTotal): number {
  return Number(textOfUnits(sum - replaced));
}

function totalsIn({ node }: SimProcess, { db, bytes, slot }: SimKey): readonly NamedTotal[] {
  const store = storedKeyspace(node, db)?.store;
  const ref = store?.find(slot, store.hashOf(bytes), bytes) ?? NO_RECORD;
  if (store === undefined || ref === NO_RECORD) return [];
  const totals = store.records.counterOf(ref)?.totals ?? [];
  return totals.map(total => ({ ...total, writer: store.actors.nameOf(total.actor) }));
}
