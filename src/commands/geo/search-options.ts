import { CommandError } from '../../protocol/resp/command-error.ts';
import type { SortedSet } from '../../types/collections/interfaces.ts';
import type { Shape } from '../../types/geo/area.ts';
import { decodePoint, type GeoPoint } from '../../types/geo/geohash.ts';
import { integerOf, isKeyword } from '../syntax/arguments.ts';
import { echo, SYNTAX_ERROR } from '../syntax/errors.ts';
import { numberOf, parsePoint, unitFrom } from './geo-command.ts';

/** The variant of the search command: where its area is given, and whether it can store the result. */
export interface SearchKind {
  /** `point` and `member`: positional arguments, as in `GEORADIUS`. `options`: keywords, as in `GEOSEARCH`. */
  readonly area: 'point' | 'member' | 'options';
  readonly mayStore: boolean;
}

export interface SearchOptions {
  /** Limits the length of numbers. */
  readonly logVersion: number;
  /** Undefined only if the sorted set is empty. */
  centre?: GeoPoint;
  shape?: Shape;
  /** The length in metres of the unit of the reply's distances. */
  unit: number;
  order?: 'asc' | 'desc';
  /** 0 means no limit. */
  count: number;
  /** `ANY`: return the first matches instead of the nearest. */
  isAny: boolean;
  withDistance: boolean;
  withScore: boolean;
  withCoordinates: boolean;
  destination?: Buffer;
  /** Whether the distance becomes the score in the destination. */
  storesDistance: boolean;
}

/** Tracks the mutually exclusive options of `GEOSEARCH`. */
interface Given {
  centre?: 'member' | 'point';
}

/**
 * Parses the arguments, with errors in Redis's order (geo.c, `georadiusGeneric`).
 *
 * @param members resolves a centre that is given as a member. If it is empty, the lookup is skipped.
 * @throws CommandError
 */
export function parseSearch(
  args: readonly Buffer[],
  kind: SearchKind,
  members: SortedSet,
  logVersion: number,
): SearchOptions {
  const { area, mayStore } = kind;
  const options: SearchOptions = {
    logVersion,
    unit: 1,
    count: 0,
    isAny: false,
    withDistance: false,
    withScore: false,
    withCoordinates: false,
    storesDistance: false,
  };
  const given: Given = {};
  if (area === 'options' && mayStore) options.destination = args[1]!;
  for (let at = parseArea(args, kind, members, options); at < args.length;) {
    const taken =
      parseCommonOption(args, at, options) ||
      (area === 'options'
        ? parseAreaOption(args, at, options, given, members)
        : parseStore(args, at, options, mayStore));
    if (taken === 0) throw new CommandError(SYNTAX_ERROR);
    at += taken;
  }
  const error = errorOf(args, kind, options, given);
  if (error !== undefined) throw new CommandError(error);
  return options;
}

function errorOf(
  args: readonly Buffer[],
  { area }: SearchKind,
  options: SearchOptions,
  given: Given,
): string | undefined {
  const isSearch = area === 'options';
  if (options.destination !== undefined && (options.withDistance || options.withScore || options.withCoordinates)) {
    const what = isSearch ? 'GEOSEARCHSTORE' : 'STORE option in GEORADIUS';
    return `ERR ${what} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`;
  }
  const exactlyOne = (of: string): string => `ERR exactly one of ${of} can be specified for ${echo(args[0]!)}`;
  if (isSearch && given.centre === undefined) return exactlyOne('FROMMEMBER or FROMLONLAT');
  if (isSearch && options.shape === undefined) return exactlyOne('BYRADIUS and BYBOX');
  return options.isAny && options.count === 0 ? 'ERR the ANY argument requires COUNT argument' : undefined;
}

/** Parses the positional arguments. @returns the index of the first option. */
function parseArea(
  args: readonly Buffer[],
  { area, mayStore }: SearchKind,
  members: SortedSet,
  options: SearchOptions,
): number {
  if (area === 'options') return mayStore ? 3 : 2;
  const optionsAt = area === 'point' ? 6 : 5;
  if (area === 'member' && members.size === 0) return optionsAt;
  options.centre =
    area === 'point' ? parsePoint(args[2]!, args[3]!, options.logVersion) : pointOfMember(members, args[2]!);
  parseCircle(args, optionsAt - 2, options);
  return optionsAt;
}

function pointOfMember(members: SortedSet, member: Buffer): GeoPoint {
  const score = members.score(member);
  if (score === undefined) throw new CommandError('ERR could not decode requested zset member');
  return decodePoint(score);
}

/** Parses `radius unit`. */
function parseCircle(args: readonly Buffer[], at: number, options: SearchOptions): void {
  const radius = numberOf(args[at]!, options.logVersion, 'ERR need numeric radius');
  if (radius < 0) throw new CommandError('ERR radius cannot be negative');
  options.unit = unitFrom(args[at + 1]!);
  options.shape = { kind: 'circle', radius: radius * options.unit };
}

/** Parses `width height unit`. */
function parseBox(args: readonly Buffer[], at: number, options: SearchOptions): void {
  const width = numberOf(args[at]!, options.logVersion, 'ERR need numeric width');
  const height = numberOf(args[at + 1]!, options.logVersion, 'ERR need numeric height');
  if (width < 0 || height < 0) throw new CommandError('ERR height or width cannot be negative');
  options.unit = unitFrom(args[at + 2]!);
  options.shape = { kind: 'box', width: width * options.unit, height: height * options.unit };
}

// The option parsers return the number of arguments consumed, or 0 if they do not recognise the option.

function parseCommonOption(args: readonly Buffer[], at: number, options: SearchOptions): number {
  const option = args[at]!;
  if (isKeyword(option, 'withdist')) options.withDistance = true;
  else if (isKeyword(option, 'withhash')) options.withScore = true;
  else if (isKeyword(option, 'withcoord')) options.withCoordinates = true;
  else if (isKeyword(option, 'any')) options.isAny = true;
  else if (isKeyword(option, 'asc')) options.order = 'asc';
  else if (isKeyword(option, 'desc')) options.order = 'desc';
  else if (isKeyword(option, 'count') && at + 1 < args.length) {
    options.count = integerOf(args[at + 1]!);
    if (options.count <= 0) throw new CommandError('ERR COUNT must be > 0');
    return 2;
  } else return 0;
  return 1;
}

/** `STORE key` and `STOREDIST key` */
function parseStore(args: readonly Buffer[], at: number, options: SearchOptions, mayStore: boolean): number {
  const storesDistance = isKeyword(args[at]!, 'storedist');
  if (!mayStore || at + 1 >= args.length || !(storesDistance || isKeyword(args[at]!, 'store'))) return 0;
  options.destination = args[at + 1]!;
  options.storesDistance = storesDistance;
  return 2;
}

function parseAreaOption(
  args: readonly Buffer[],
  at: number,
  options: SearchOptions,
  given: Given,
  members: SortedSet,
): number {
  const option = args[at]!;
  const left = args.length - at - 1;
  if (isKeyword(option, 'storedist') && options.destination !== undefined) {
    options.storesDistance = true;
    return 1;
  }
  if (isKeyword(option, 'frommember') && left >= 1 && given.centre !== 'point') {
    if (members.size > 0) options.centre = pointOfMember(members, args[at + 1]!);
    given.centre = 'member';
    return 2;
  }
  if (isKeyword(option, 'fromlonlat') && left >= 2 && given.centre !== 'member') {
    options.centre = parsePoint(args[at + 1]!, args[at + 2]!, options.logVersion);
    given.centre = 'point';
    return 3;
  }
  if (isKeyword(option, 'byradius') && left >= 2 && options.shape?.kind !== 'box') {
    parseCircle(args, at + 1, options);
    return 3;
  }
  if (isKeyword(option, 'bybox') && left >= 3 && options.shape?.kind !== 'circle') {
    parseBox(args, at + 1, options);
    return 4;
  }
  return 0;
}
