import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { WorkingMemory } from '../../src/lib/working-memory.ts';
import { ChangeLog } from '../../src/mirror/change-log.ts';
import { SummaryVector } from '../../src/mirror/summary-vector.ts';
import { END_OF_KEYS } from '../../src/storage/operations/key-page.ts';

const ACTORS = 4;
const STAMPS = 12;

/** A vector and its reference model: the included timestamps of each actor. */
const vectors = fc
  .record({
    base: fc.integer({ min: 0, max: STAMPS }),
    entries: fc.uniqueArray(fc.tuple(fc.nat(ACTORS - 1), fc.integer({ min: 1, max: STAMPS })), {
      selector: ([actor]) => actor,
    }),
  })
  .map(({ base, entries }) => {
    const vector = new SummaryVector(base);
    for (const [actor, stamp] of entries) vector.raise(actor, stamp);
    return vector;
  });

/** The writes that a vector includes, as text. */
function writesIn(vector: SummaryVector): Set<string> {
  const writes = new Set<string>();
  for (let actor = 0; actor < ACTORS; actor++)
    for (let stamp = 1; stamp <= STAMPS; stamp++) if (vector.has({ actor, stamp })) writes.add(`${actor}@${stamp}`);
  return writes;
}

const positionsMissingIn = (log: ChangeLog, known: SummaryVector): number[] => [
  ...log.positionsMissingIn(known, 0, END_OF_KEYS),
];

describe('A summary vector', () => {
  it('joined with another includes exactly what either includes', async () => {
    await fc.assert(
      fc.property(vectors, vectors, (a, b) => {
        const joined = a.copy();
        joined.join(b);
        expect(writesIn(joined)).toEqual(new Set([...writesIn(a), ...writesIn(b)]));
        expect([joined.includes(a), joined.includes(b)]).toEqual([true, true]);
      }),
    );
  });

  it('claims to include another one only if it has all its writes', async () => {
    await fc.assert(
      fc.property(vectors, vectors, (a, b) => {
        const [inA, inB] = [writesIn(a), writesIn(b)];
        if (a.includes(b)) expect([...inB].filter(write => !inA.has(write))).toEqual([]);
      }),
    );
  });

  it('has the digest of another one if and only if both are equal, whatever numbers the actors have here', () => {
    const [here, there] = [new Actors(), new Actors()];
    const names = ['n1.a', 'n2.b'];
    const [x, y] = names.map(name => here.intern(name)) as [number, number];
    const [v, w] = names.toReversed().map(name => there.intern(name)) as [number, number];
    const digest = new SummaryVector(5, [
      [x, 7],
      [y, 9],
    ]).digest(here);
    const same: [number, number][] = [
      [v, 9],
      [w, 7],
    ];
    expect(new SummaryVector(5, same).digest(there)).toEqual(digest);
    expect(new SummaryVector(4, same).digest(there)).not.toEqual(digest);
    expect(new SummaryVector(5, [[v, 9]]).digest(there)).not.toEqual(digest);
    expect(new SummaryVector(5, same, 3).digest(there)).not.toEqual(digest);
  });
});

describe('A change log', () => {
  it('lists exactly the writes that a vector lacks, as far as it reaches', async () => {
    const writes = fc.uniqueArray(fc.tuple(fc.nat(ACTORS - 1), fc.integer({ min: 1, max: STAMPS })), {
      selector: ([actor, stamp]) => `${actor}@${stamp}`,
    });
    await fc.assert(
      fc.property(writes, vectors, fc.integer({ min: 0, max: STAMPS }), (writes, lacking, forgotten) => {
        const log = new ChangeLog(new WorkingMemory());
        const has = new SummaryVector();
        for (const [actor, stamp] of writes.toSorted((a, b) => a[1] - b[1])) {
          log.add(actor, stamp, stamp);
          has.raise(actor, stamp);
        }
        log.discard(forgotten);
        fc.pre(log.coversDelta(has, lacking));
        const listed = positionsMissingIn(log, lacking);
        const missing = writes.filter(([actor, stamp]) => !lacking.has({ actor, stamp }));
        expect(listed).toEqual([...new Set(missing.map(([, stamp]) => stamp))].toSorted((a, b) => a - b));
      }),
    );
  });

  it('drops the oldest writes at its limit, and knows that it no longer covers them', () => {
    const memory = new WorkingMemory({ totalBytes: 12_800, heapBytes: 0 });
    const log = new ChangeLog(memory);
    const has = new SummaryVector();
    for (let stamp = 1; stamp <= 1_000; stamp++) {
      log.add(stamp % 3, stamp, stamp);
      has.raise(stamp % 3, stamp);
      expect(log.size).toBeLessThanOrEqual(100);
    }
    expect(log.coversDelta(has, new SummaryVector(1))).toBe(false);
    expect(log.coversDelta(has, new SummaryVector(999))).toBe(true);
    expect(positionsMissingIn(log, new SummaryVector(998))).toEqual([999, 1000]);
    expect(memory.usedBytes).toBeGreaterThanOrEqual(16 * log.size);
    log.discard(1_000);
    expect(memory.usedBytes).toBe(0);
  });

  it('does not list writes up to its floor, which it could never drop', () => {
    const log = new ChangeLog(new WorkingMemory());
    log.discard(10);
    log.add(0, 5, 5);
    log.add(0, 11, 11);
    expect(positionsMissingIn(log, new SummaryVector())).toEqual([11]);
  });
});
