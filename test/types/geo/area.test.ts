import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Area, cellsOf, distanceWithin } from '../../../src/types/geo/area.ts';
import { cellAt, decodePoint, type GeoPoint, MAX_STEPS, scoreOf, scoresIn } from '../../../src/types/geo/geohash.ts';

const point = (latitude: number): fc.Arbitrary<GeoPoint> =>
  fc.record({
    longitude: fc.double({ min: -180, max: 179.999, noNaN: true }),
    latitude: fc.double({ min: -latitude, max: latitude, noNaN: true }),
  });

const size = fc.double({ min: 1, max: 3_000_000, noNaN: true });
const shape = fc.oneof(
  fc.record({ kind: fc.constant('circle' as const), radius: size }),
  fc.record({ kind: fc.constant('box' as const), width: size, height: size }),
);

/** A point near the centre, so that many are within the area. */
const near = ({ longitude, latitude }: GeoPoint, east: number, north: number): GeoPoint => ({
  longitude: Math.max(-180, Math.min(179.999, longitude + east)),
  latitude: Math.max(-85, Math.min(85, latitude + north)),
});

it('A point encodes to a score that decodes to less than a metre away', async () => {
  await fc.assert(
    fc.property(point(85), given => {
      const found = decodePoint(scoreOf(cellAt(given, MAX_STEPS)));
      expect(distanceWithin({ centre: given, shape: { kind: 'circle', radius: 1 } }, found)).toBeDefined();
    }),
  );
});

it('The cells of an area cover every point within it', async () => {
  const offsets = fc.tuple(
    fc.double({ min: -30, max: 30, noNaN: true }),
    fc.double({ min: -30, max: 30, noNaN: true }),
  );
  let within = 0;
  await fc.assert(
    fc.property(point(60), shape, fc.array(offsets, { minLength: 20, maxLength: 20 }), (centre, form, moves) => {
      const area: Area = { centre, shape: form };
      const spans = cellsOf(area).map(cell => [scoreOf(cell), scoreOf(cell) + scoresIn(cell.steps)] as const);
      for (const [i, [east, north]] of moves.entries()) {
        const score = scoreOf(cellAt(near(centre, east / 4 ** (i % 8), north / 4 ** (i % 8)), MAX_STEPS));
        if (distanceWithin(area, decodePoint(score)) === undefined) continue;
        within++;
        expect(spans.some(([from, to]) => score >= from && score < to)).toBe(true);
      }
    }),
    { numRuns: 200, seed: 1 },
  );
  expect(within).toBeGreaterThan(400);
});
