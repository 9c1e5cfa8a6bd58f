import { type GeoPoint, isOnMap } from '../types/geo/geohash.ts';
import { asNumber, asText, type Value } from './value.ts';

/** Parses `longitude,latitude`, or the two with a space between them. */
export function asPoint(value: Value): GeoPoint | undefined {
  const parts = asText(value).trim().split(/[ ,]+/, 3);
  const [longitude, latitude] = parts.map(asNumber);
  if (parts.length !== 2 || longitude === undefined || latitude === undefined) return undefined;
  return isOnMap({ longitude, latitude }) ? { longitude, latitude } : undefined;
}
