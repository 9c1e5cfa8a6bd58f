/**
 * No limit removes a pinned chain. A pin is an empty file beside it, since the chain's own directory may have too many
 * files to list at each step. Times are Unix milliseconds. The functions throw the system error.
 *
 *     <chain>.pinned-until-<time>       a restore has read it, and may need a second attempt
 *     <chain>.point-<time>-<name>       a restore point needs it
 *     <chain>.unmarked-<time>-<name>    that point is gone, also from a copy of the archive that deletes no files
 */
import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { syncDirectory } from '../disk/blocking-files.ts';

const PIN_MS = 86_400_000;
const PIN_NAME = /^([^.]+\.[^.]+)\.(pinned-until|point|unmarked)-(\d+)(?:-(.+))?$/;

interface Pin {
  readonly chainPath: string;
  readonly kind: 'pinned-until' | 'point' | 'unmarked';
  readonly ms: number;
  /** Of a restore point. */
  readonly name: string;
}

/** One chain's pin for a restore point. */
export type RestorePoint = Omit<Pin, 'kind'>;

export function pin(chainPath: string, nowMs: number): void {
  writeFileSync(pathOf({ chainPath, kind: 'pinned-until', ms: nowMs + PIN_MS, name: '' }), '');
}

export function addPoint(point: RestorePoint): void {
  writeFileSync(pathOf({ ...point, kind: 'point' }), '', { flush: true });
  rmSync(pathOf({ ...point, kind: 'unmarked' }), { force: true });
  syncDirectory(dirname(point.chainPath));
}

export function removePoint(point: RestorePoint): void {
  renameSync(pathOf({ ...point, kind: 'point' }), pathOf({ ...point, kind: 'unmarked' }));
}

/** The restore points in the directories of these chains. */
export function pointsBeside(chainPaths: readonly string[]): readonly RestorePoint[] {
  return [...new Set(chainPaths.map(dirname))].flatMap(directory => pointsAmong(pinsIn(directory)));
}

/** Deletes the pins that have expired. @returns the paths of the pinned chains. */
export function pinnedChainsIn(directory: string, nowMs: number): ReadonlySet<string> {
  const pins = pinsIn(directory);
  const hasExpired = ({ chainPath, kind, ms }: Pin): boolean =>
    kind === 'pinned-until' ? ms <= nowMs : kind === 'unmarked' && !existsSync(chainPath);
  for (const each of pins.filter(hasExpired)) rmSync(pathOf(each), { force: true });
  const timed = pins.filter(each => each.kind === 'pinned-until' && !hasExpired(each));
  return new Set([...timed, ...pointsAmong(pins)].map(({ chainPath }) => chainPath));
}

/** Moves the ends of the pins along with a clock that has jumped. */
export function shiftPins(directory: string, byMs: number): void {
  for (const each of pinsIn(directory).filter(({ kind }) => kind === 'pinned-until'))
    renameSync(pathOf(each), pathOf({ ...each, ms: Math.max(0, each.ms + byMs) }));
}

function pinsIn(directory: string): readonly Pin[] {
  return readdirSync(directory).flatMap(file => {
    const [, chain, kind, ms, name = ''] = PIN_NAME.exec(file) ?? [];
    return chain ? { chainPath: join(directory, chain), kind: kind as Pin['kind'], ms: Number(ms), name } : [];
  });
}

function pointsAmong(pins: readonly Pin[]): readonly Pin[] {
  const paths = new Set(pins.map(pathOf));
  return pins.filter(each => each.kind === 'point' && !paths.has(pathOf({ ...each, kind: 'unmarked' })));
}

function pathOf({ chainPath, kind, ms, name }: Pin): string {
  return `${chainPath}.${kind}-${ms}${name && `-${name}`}`;
}
