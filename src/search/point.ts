import { type GeoPoint, isOnMap } from '../types/geo/geohash.ts';
import { asNumber, asText, type Value } from './value.ts';

/** Parses `longitude,latitude`, or the two with a space between them. */
export function coordinatesIn(value: Value): GeoPoint | undefined {
  const parts = asText(value).trim().split(/[ ,]+/, 3);
  const [longitude, latitude] = parts.map(asNumber);
  if (parts.length !== 2 || longitude === undefined || latitude === undefined) return undefined;
  return { longitude, latitude };
}

/** Undefined also for coordinates outside the map. */
export function asPoint(value: Value): GeoPoint | undefined {
  const point = coordinatesIn(value);
  return point && isOnMap(point) ? point : undefined;
}
