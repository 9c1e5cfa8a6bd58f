import { describe, expect, it } from 'vitest';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { isVersion, versionOf } from '../../../src/storage/records/versions.ts';
import { SLOW } from '../../support/long.ts';
import { type CopiedOutcome, type Envelope, QUORUM, setTo, TestNetwork } from '../test-network.ts';

/** Operation i sets `i << BITS` or adds `1 << i`, so a value shows which `SET` and which increments it is made of. */
const OPERATIONS = 12;
const BITS = OPERATIONS + 1;

interface Operation {
  readonly id: number;
  readonly kind: 'set' | 'add' | 'get';
  readonly outcomes: CopiedOutcome[];
  readonly began: number;
  /** Infinity unless it has succeeded. */
  ended: number;
}

/** The value that a `GET` has returned, or that an increment was made on. */
function seenBy({ outcomes: [outcome] }: Operation): { set: number; has: (add: Operation) => boolean } {
  const value = Number(
    (outcome?.status === 'read' ? outcome.value : outcome?.status === 'written' && outcome.before) ?? 0,
  );
  return { set: value >> BITS, has: ({ id }) => (value & (1 << id)) !== 0 };
}

/** Runs random operations on one key while messages are delayed, reordered, duplicated and lost, then reads it. */
function historyOf(network: TestNetwork, key: string, seed: number): readonly Operation[] {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[randomBelow(random, items.length)]!;
  const names = [...network.nodes.keys()];
  const history: Operation[] = [];
  const inFlight: Envelope[] = [];
  let step = 0;
  const begin = (kind: Operation['kind'], name: string): void => {
    const id = history.length + 1;
    const add = { kind: 'add', amount: String(1 << id), isInteger: true, returnBefore: true } as const;
    const outcomes =
      kind === 'get' ? network.get(name, key) : network.write(name, key, kind === 'add' ? add : setTo(`${id << BITS}`));
    history.push({ id, kind, outcomes, began: ++step, ended: Number.POSITIVE_INFINITY });
  };
  const recordEnds = (): void => {
    network.settle();
    for (const operation of history) {
      const status = operation.outcomes[0]?.status;
      if (status === 'read' || status === 'written') operation.ended = Math.min(operation.ended, ++step);
    }
  };
  for (const node of network.nodes.values()) node.wallOffsetMs = randomBelow(random, 30);
  const slow = pick(names);
  const pace = pick([3, 8, 20]);
  network.lost = message => inFlight.push(message) > 0;
  while (history.length < OPERATIONS || inFlight.length > 0) {
    if (history.length < OPERATIONS && (inFlight.length === 0 || randomBelow(random, pace) === 0)) {
      begin(pick(['set', 'add', 'add', 'get'] as const), pick(names));
    } else if (randomBelow(random, 40) === 0) {
      network.advance(20);
    } else {
      const at = randomBelow(random, inFlight.length);
      const message = inFlight[at]!;
      if (message.to === slow && randomBelow(random, 4) > 0) continue;
      if (randomBelow(random, 10) > 0) inFlight.splice(at, 1);
      if (randomBelow(random, message.to === slow ? 2 : 10) > 0) network.deliverAgain(message);
    }
    recordEnds();
  }
  network.lost = () => false;
  network.advance(200);
  for (const name of names) {
    recordEnds();
    begin('get', name);
  }
  recordEnds();
  return history;
}

/**
 * @param wasRestamped whether a `SET` was retried with a new timestamp. An increment that was made on its first attempt,
 * which no quorum has held, then counts as preceding it.
 */
function violationsIn(history: readonly Operation[], wasRestamped: boolean): string[] {
  const done = history.filter(({ ended }) => Number.isFinite(ended));
  const violations: string[] = [];
  for (const get of done.filter(({ kind }) => kind === 'get')) {
    const seen = seenBy(get);
    const base = history[seen.set - 1];
    const witnesses = done.filter(each => each === base || (each.kind === 'get' && seenBy(each).set === seen.set));
    for (const write of done.filter(({ ended }) => ended < get.began)) {
      if (write.kind === 'set' && (base === undefined || base.ended < write.began))
        violations.push(`GET ${get.id} misses SET ${write.id}`);
      if (write.kind !== 'add') continue;
      const isOnTop = seenBy(write).set === seen.set && !wasRestamped;
      const follows = isOnTop || witnesses.some(({ ended }) => ended < write.began);
      if (follows && !seen.has(write)) violations.push(`GET ${get.id} misses INCR ${write.id}`);
      if (base !== undefined && write.ended < base.began && base.ended < get.began && seen.has(write))
        violations.push(`GET ${get.id} counts INCR ${write.id}, which preceded SET ${base.id}`);
    }
  }
  return violations;
}

function check(nodes: number, seeds: number): void {
  const network = new TestNetwork({ nodes, keyspaces: [{ ...QUORUM, replicas: nodes, readRepair: 'blocking' }] });
  const restamps = (): number => [...network.nodes.values()].reduce((sum, node) => sum + node.counters.restamps, 0);
  const all: string[] = [];
  for (let seed = 1; seed <= seeds; seed++) {
    const key = `c${seed}`;
    const restampsBefore = restamps();
    const history = historyOf(network, key, seed);
    const violations = violationsIn(history, restamps() > restampsBefore);
    const held = [...network.nodes.keys()].flatMap(name => network.heldAt(name, key) ?? []);
    if (held.some(a => held.some(b => isVersion(a, versionOf(b)) && `${a.value}` !== `${b.value}`)))
      violations.push('one version has two values');
    all.push(...violations.slice(0, 1).map(violation => `seed ${seed}: ${violation}`));
    network.sent.length = 0;
  }
  expect(all).toEqual([]);
}

describe('A quorum SET resets the increments before it, and none that was made on top of it', () => {
  it('with three replicas', SLOW, () => check(3, 1_000));
  it('with five replicas', SLOW, () => check(5, 500));
});
