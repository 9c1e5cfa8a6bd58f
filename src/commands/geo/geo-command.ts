import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { type GeoPoint, isOnMap } from '../../types/geo/geohash.ts';
import { FIRST_ARGUMENT } from '../core/command.ts';
import { parseScore } from '../sorted-sets/member-range.ts';
import { keywordIn } from '../syntax/arguments.ts';
import { NOT_A_FLOAT } from '../syntax/errors.ts';

/** Shared by the geo commands. Points are members of a sorted set, with their geohash as the score. */
export const GEO_DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  group: 'geo',
  crdt: true,
  logVersion: SINCE.dataTypes,
} as const;

/** In metres. */
const UNITS = { m: 1, km: 1_000, ft: 0.3048, mi: 1_609.34 } as const;

/** Decimal places of a distance. */
const SHOWN_DIGITS = 4;
const SHOWN_SCALE = 10_000;

/** @throws CommandError, as do the other parsers in this file. */
export function numberOf(argument: Buffer, logVersion: number, error = NOT_A_FLOAT): number {
  const number = parseScore(argument, logVersion);
  if (number === undefined) throw new CommandError(error);
  return number;
}

export function parsePoint(longitude: Buffer, latitude: Buffer, logVersion: number): GeoPoint {
  const point = { longitude: numberOf(longitude, logVersion), latitude: numberOf(latitude, logVersion) };
  if (!isOnMap(point))
    throw new CommandError(
      `ERR invalid longitude,latitude pair ${withSixDigits(point.longitude)},${withSixDigits(point.latitude)}`,
    );
  return point;
}

/** Formats like C's `printf("%f")`. */
function withSixDigits(value: number): string {
  const sign = value < 0 || Object.is(value, -0) ? '-' : '';
  const size = Math.abs(value);
  if (size === Number.POSITIVE_INFINITY) return `${sign}inf`;
  return `${sign}${size < 1e21 ? size.toFixed(6) : `${BigInt(size)}.000000`}`;
}

/** Parses a unit. @returns its length in metres. */
export function unitFrom(argument: Buffer): number {
  const unit = keywordIn(argument, ['m', 'km', 'ft', 'mi']);
  if (unit === undefined) throw new CommandError('ERR unsupported unit provided. please use M, KM, FT, MI');
  return UNITS[unit];
}

/** Formats a distance as Redis does: four decimal places, rounding half to even. */
export function distanceText(distance: number): string {
  const scaled = distance * SHOWN_SCALE;
  const isTie = scaled % 1 === 0.5;
  const digits = isTie ? 2 * Math.round(scaled / 2) : Math.round(scaled);
  const text = String(digits).padStart(SHOWN_DIGITS + 1, '0');
  return `${text.slice(0, -SHOWN_DIGITS)}.${text.slice(-SHOWN_DIGITS)}`;
}

export function writePoint(reply: ReplyWriter, { longitude, latitude }: GeoPoint): void {
  reply.array(2);
  reply.decimal(coordinateText(longitude));
  reply.decimal(coordinateText(latitude));
}

/** Formats a coordinate as Redis does: up to 17 decimal places. */
function coordinateText(degrees: number): string {
  return degrees.toFixed(17).replace(/\.?0+$/, '');
}
