/**
 * No limit removes a pinned chain. A pin is an empty file beside it, since the chain's own directory may have too many
 * files to list at each step. Times are Unix milliseconds. The functions throw the system error.
 *
 *     <chain>.pinned-until-<time>    a restore has read it, and may need a second attempt
 *     <chain>.point-<time>-<name>    it has a restore point
 */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { syncDirectory } from '../disk/blocking-files.ts';

const PIN_MS = 86_400_000;
const PIN_NAME = /^([^.]+\.[^.]+)\.(?:pinned-until-(\d+)|point-(\d+)-(.+))$/;

/** One node's pin for a restore point. */
export interface RestorePoint {
  readonly name: string;
  readonly ms: number;
  readonly path: string;
}

export function pin(chainPath: string, nowMs: number): void {
  writeFileSync(`${chainPath}.pinned-until-${nowMs + PIN_MS}`, '');
}

export function addPoint(chainPath: string, name: string, ms: number): void {
  writeFileSync(`${chainPath}.point-${ms}-${name}`, '', { flush: true });
  syncDirectory(dirname(chainPath));
}

/** The restore points in the directories of these chains. */
export function pointsBeside(chainPaths: readonly string[]): readonly RestorePoint[] {
  return [...new Set(chainPaths.map(dirname))].flatMap(directory =>
    readdirSync(directory).flatMap(file => {
      const [, , , ms, name] = PIN_NAME.exec(file) ?? [];
      return name === undefined ? [] : { name, ms: Number(ms), path: join(directory, file) };
    }),
  );
}

/** Deletes the pins that have expired. @returns the paths of the pinned chains. */
export function pinnedChainsIn(directory: string, nowMs: number): ReadonlySet<string> {
  const pinned = new Set<string>();
  for (const file of readdirSync(directory)) {
    const [, chain, untilMs = Number.POSITIVE_INFINITY] = PIN_NAME.exec(file) ?? [];
    if (chain === undefined) continue;
    if (nowMs < Number(untilMs)) pinned.add(join(directory, chain));
    else rmSync(join(directory, file), { force: true });
  }
  return pinned;
}
