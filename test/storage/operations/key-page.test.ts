import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { SLOT_COUNT, slotOf } from '../../../src/protocol/redis/slots.ts';
import { END_OF_KEYS, FIRST_POSITION, pageOf, type ScanPosition } from '../../../src/storage/operations/key-page.ts';
import { RecordStore } from '../../../src/storage/record-store.ts';
import { NEVER } from '../../../src/storage/records/record.ts';
import { SLOW } from '../../support/long.ts';
import { someActors } from '../records/records.ts';

function storeWith(names: Iterable<string>): RecordStore {
  const store = new RecordStore({ actors: someActors(), hashKey: [1, 2] });
  for (const name of names) put(store, name);
  return store;
}

function put(store: RecordStore, name: string): void {
  const key = Buffer.from(name);
  store.putValue(slotOf(key), store.hashOf(key), key, Buffer.from('v'), 1, 0, NEVER);
}

describe('A scan in pages', () => {
  it('returns each key that exists throughout exactly once, whatever happens to others', SLOW, async () => {
    const someNames = fc.uniqueArray(fc.string({ minLength: 1, maxLength: 8 }), { maxLength: 60 });
    await fc.assert(
      fc.property(someNames, fc.integer({ min: 1, max: 9 }), fc.nat(3), (names, limit, kept) => {
        const store = storeWith(names);
        const lasting = names.filter((_, i) => i % 4 >= kept);
        const others = names.filter((_, i) => i % 4 < kept);
        const found: string[] = [];
        let place: ScanPosition = FIRST_POSITION;
        for (let calls = 0; place < END_OF_KEYS; calls++) {
          const page = pageOf(store, place, limit, () => true);
          expect(page.next).toBeGreaterThan(place);
          expect(page.positions).toEqual(page.positions.toSorted((a, b) => a - b));
          found.push(...page.keys.map(String));
          place = page.next;
          const other = others[calls % Math.max(1, others.length)];
          if (other === undefined) continue;
          const key = Buffer.from(other);
          if (!store.remove(slotOf(key), store.hashOf(key), key)) put(store, other);
        }
        expect(found.filter(name => lasting.includes(name)).sort()).toEqual(lasting.toSorted());
      }),
    );
  });

  it('ends a page whose keys have more than 256 KiB', () => {
    const store = storeWith(Array.from({ length: 8 }, (_, i) => `{tag}${i}`.padEnd(200_000, 'x')));
    const page = pageOf(store, FIRST_POSITION, 1000, () => true);
    expect(page.keys.length).toBeLessThanOrEqual(16);
    expect(pageOf(store, SLOT_COUNT * 2 ** 32, 10, () => true)).toEqual({ keys: [], positions: [], next: END_OF_KEYS });
  });
});
