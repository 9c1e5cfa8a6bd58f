/**
 * A restore may need a second attempt, and the keys that it writes make the node archive more. So it pins its chains
 * with an empty file, whose name has the Unix milliseconds until which no limit removes the chain.
 */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const PIN_MS = 86_400_000;
/** It lies beside the chain, whose own directory may have too many files to list at each step. */
const PIN_NAME = /^(.+)\.pinned-until-(\d+)$/;

/** @throws the system error */
export function pin(chainPath: string, nowMs: number): void {
  writeFileSync(`${chainPath}.pinned-until-${nowMs + PIN_MS}`, '');
}

/** Deletes the pins that have expired. @returns the paths of the pinned chains. @throws the system error */
export function pinnedChainsIn(directory: string, nowMs: number): ReadonlySet<string> {
  const pinned = new Set<string>();
  for (const name of readdirSync(directory)) {
    const [, chain, untilMs] = PIN_NAME.exec(name) ?? [];
    if (chain === undefined) continue;
    if (nowMs < Number(untilMs)) pinned.add(join(directory, chain));
    else rmSync(join(directory, name), { force: true });
  }
  return pinned;
}
