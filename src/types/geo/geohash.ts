import { asin, cos, sin } from './trigonometry.ts';

/** In degrees. */
export interface GeoPoint {
  readonly longitude: number;
  readonly latitude: number;
}

/**
 * A geohash cell: the world is divided into 2^steps columns and rows, starting in the south-west. A member's score is
 * its cell at `MAX_STEPS`, with the bits of column and row interleaved, column first. The points of a larger cell
 * therefore have a contiguous range of scores.
 */
export interface Cell {
  readonly column: number;
  readonly row: number;
  readonly steps: number;
}

export interface Bounds {
  readonly west: number;
  readonly east: number;
  readonly south: number;
  readonly north: number;
}

export const MAX_STEPS = 26;

/** The bounds of the Web Mercator projection (EPSG:3857). */
const WORLD: Bounds = { west: -180, east: 180, south: -85.05112878, north: 85.05112878 };
/** The bounds of standard geohashes (https://en.wikipedia.org/wiki/Geohash). */
const WHOLE_WORLD: Bounds = { west: -180, east: 180, south: -90, north: 90 };

const EARTH_RADIUS_M = 6_372_797.560856;
const DEGREE = Math.PI / 180;

const GEOHASH_DIGITS = '0123456789bcdefghjkmnpqrstuvwxyz';

export function isOnMap({ longitude, latitude }: GeoPoint): boolean {
  return longitude >= WORLD.west && longitude <= WORLD.east && latitude >= WORLD.south && latitude <= WORLD.north;
}

export function cellAt({ longitude, latitude }: GeoPoint, steps: number, world = WORLD): Cell {
  const cells = 2 ** steps;
  return {
    column: Math.floor(((longitude - world.west) / (world.east - world.west)) * cells),
    row: Math.floor(((latitude - world.south) / (world.north - world.south)) * cells),
    steps,
  };
}

export function boundsOf({ column, row, steps }: Cell): Bounds {
  const cells = 2 ** steps;
  const [width, height] = [WORLD.east - WORLD.west, WORLD.north - WORLD.south];
  return {
    west: WORLD.west + (column / cells) * width,
    east: WORLD.west + ((column + 1) / cells) * width,
    south: WORLD.south + (row / cells) * height,
    north: WORLD.south + ((row + 1) / cells) * height,
  };
}

/** The lowest score in the cell. The cell spans `scoresIn(steps)` scores. */
export function scoreOf({ column, row, steps }: Cell): number {
  const low = spread(row & 0xffff) | (spread(column & 0xffff) << 1);
  const high = spread(row >>> 16) | (spread(column >>> 16) << 1);
  return ((high >>> 0) * 2 ** 32 + (low >>> 0)) * scoresIn(steps);
}

export function scoresIn(steps: number): number {
  return 4 ** (MAX_STEPS - steps);
}

/** Decodes a score to the centre of its cell. As in Redis any score is accepted, even one set by `ZADD`. */
export function decodePoint(score: number): GeoPoint {
  // Mimics C's conversion to a 64-bit integer.
  const bits = score < 2 ** 64 ? Math.trunc(Math.max(score, -(2 ** 63))) : 0;
  const [high, low] = [Math.floor(bits / 2 ** 32) >>> 0, bits >>> 0];
  const row = gather(low) + gather(high) * 2 ** 16;
  const column = gather(low >>> 1) + gather(high >>> 1) * 2 ** 16;
  const { west, east, south, north } = boundsOf({ column, row, steps: MAX_STEPS });
  return {
    longitude: Math.min(WORLD.east, Math.max(WORLD.west, (west + east) / 2)),
    latitude: Math.min(WORLD.north, Math.max(WORLD.south, (south + north) / 2)),
  };
}

/** Spreads the low 16 bits to the even bit positions. */
function spread(bits: number): number {
  let word = bits;
  word = (word | (word << 8)) & 0x00ff00ff;
  word = (word | (word << 4)) & 0x0f0f0f0f;
  word = (word | (word << 2)) & 0x33333333;
  return (word | (word << 1)) & 0x55555555;
}

/** The inverse of `spread`: packs the even bits of a word. */
function gather(word: number): number {
  let bits = word & 0x55555555;
  bits = (bits | (bits >>> 1)) & 0x33333333;
  bits = (bits | (bits >>> 2)) & 0x0f0f0f0f;
  bits = (bits | (bits >>> 4)) & 0x00ff00ff;
  return (bits | (bits >>> 8)) & 0xffff;
}

/** The 11-character geohash. The last character is always 0, because a score has only 52 bits. */
export function geohashOf(point: GeoPoint): string {
  const { column, row } = cellAt(point, MAX_STEPS, WHOLE_WORLD);
  const cells = 2 ** MAX_STEPS;
  const bits = scoreOf({ column: column % cells, row: row % cells, steps: MAX_STEPS });
  const digits = Array.from({ length: 10 }, (_, i) => GEOHASH_DIGITS[Math.floor(bits / 2 ** (47 - 5 * i)) % 32]);
  return `${digits.join('')}0`;
}

export function radians(degrees: number): number {
  return degrees * DEGREE;
}

/** Converts a distance on a great circle to degrees. */
export function degreesOf(distanceM: number): number {
  return distanceM / EARTH_RADIUS_M / DEGREE;
}

/** The distance between two latitudes along a meridian, in metres. */
export function distanceNorthward(a: number, b: number): number {
  return EARTH_RADIUS_M * Math.abs(radians(a) - radians(b));
}

/** The haversine distance in metres. */
export function distanceBetween(a: GeoPoint, b: GeoPoint): number {
  const v = sin((radians(b.longitude) - radians(a.longitude)) / 2);
  if (v === 0) return distanceNorthward(a.latitude, b.latitude);
  const [from, to] = [radians(a.latitude), radians(b.latitude)];
  const u = sin((to - from) / 2);
  return 2 * EARTH_RADIUS_M * asin(Math.sqrt(u * u + cos(from) * cos(to) * v * v));
}
