import type { Steps } from '../../lib/steps.ts';
import { COST } from '../../lib/time-slices.ts';
import { degreesOf, distanceBetween, type GeoPoint } from '../../types/geo/geohash.ts';
import type { IndexContent } from '../index/index-content.ts';
import { isInBounds, type NumberBounds, type NumberIndex } from '../index/number-index.ts';
import { asPoint } from '../point.ts';
import type { Field } from '../schema/field.ts';
import { filterIds, IdCollector, type Ids } from './ids.ts';
import type { Matcher } from './matcher.ts';

/** Covers the rounding of a latitude. */
const MARGIN_DEGREES = 1e-9;

function* collect({ documents, pace }: IndexContent, numbers: NumberIndex, bounds: NumberBounds): Steps<Ids> {
  const found = new IdCollector(documents.idLimit);
  yield* numbers.visit(bounds, pace, id => found.add(id));
  return yield* found.finish(pace);
}

export function inBounds(content: IndexContent, field: Field, bounds: NumberBounds): Matcher {
  const [numbers, column] = [content.numbers.get(field)!, content.columns.get(field)!];
  const matches = (id: number): boolean => {
    const only = column.get(id);
    // Only JSON has fields with several values.
    if (!Number.isNaN(only) || !content.schema.isJson) return isInBounds(only, bounds);
    return content.valuesOf(id, field).some(value => isInBounds(value as number, bounds));
  };
  return {
    estimate: numbers.count(bounds),
    select: among =>
      among === undefined ? collect(content, numbers, bounds) : filterIds(among, content.pace, 20, matches),
  };
}

/** Measures the distance of the points in the circle's band of latitudes. */
export function inCircle(content: IndexContent, field: Field, center: GeoPoint, radiusM: number): Matcher {
  const latitudes = content.numbers.get(field)!;
  const reach = degreesOf(radiusM) + MARGIN_DEGREES;
  const band = { min: center.latitude - reach, max: center.latitude + reach };
  const matches = (id: number): boolean =>
    content.valuesOf(id, field).some(value => distanceBetween(center, asPoint(value)!) <= radiusM);
  return {
    estimate: latitudes.count(band),
    *select(among) {
      return yield* filterIds(
        among ?? (yield* collect(content, latitudes, band)),
        content.pace,
        2 * COST.lookup,
        matches,
      );
    },
  };
}
