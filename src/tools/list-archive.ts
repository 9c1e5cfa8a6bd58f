import { setImmediate } from 'node:timers/promises';
import { Archive, formatRanges, formatTime, gapOf } from '../io/archive/archive.ts';
import { rangesWhere } from '../io/archive/time-range.ts';
import { Failure } from '../io/process/failure.ts';
import type { Shell } from '../io/process/shell.ts';
import type { NodeName } from '../lib/ports/outbox.ts';
import { reporting } from './progress.ts';
import { pointsIn } from './restore-points.ts';

/** Each replica of each shard records a flush. Those that follow the first within this time are listed with it. */
const SAME_FLUSH_MS = 1_000;

interface ListedFlush {
  readonly atMs: number;
  readonly dbs: Set<number>;
  readonly nodes: Set<NodeName>;
}

/** Prints what can be restored. @param verifies whether to read every file. @throws Failure if one is missing or damaged. */
export async function listArchive(directories: readonly string[], verifies: boolean, shell: Shell): Promise<void> {
  const { out } = shell;
  const archive = new Archive(directories);
  if (verifies) await verify(archive, shell);
  const [flushes, ranges] = [flushesIn(archive), archive.ranges()];
  for (const history of archive.histories) {
    const own = rangesWhere(history.bounds, ms => history.chainAt(ms) !== undefined);
    out(`${history.node}: ${formatRanges(own, 'no complete base')}\n`);
    for (const { toMs } of own.slice(0, -1))
      out(`  gap after ${formatTime(toMs)}: ${gapOf(history, toMs + 1) ?? 'no chain has it'}\n`);
  }
  out(`restorable: ${formatRanges(ranges)}\n`);
  const points = pointsIn(archive).toSorted((a, b) => a.ms - b.ms);
  for (const line of new Set(points.map(({ name, ms }) => `point ${name}: ${formatTime(ms)}\n`))) out(line);
  for (const { atMs, dbs, nodes } of flushes) {
    const databases = `database${dbs.size > 1 ? 's' : ''} ${[...dbs].sort((a, b) => a - b).join(', ')}`;
    out(`flush after ${formatTime(atMs)}: ${databases} on ${[...nodes].sort().join(', ')}\n`);
  }
  for (const line of archive.intrusions) shell.err(`coterie: warning: ${line}\n`);
  if (archive.damage.length > 0) throw new Failure(1, ...archive.damage);
}

async function verify({ chains }: Archive, shell: Shell): Promise<void> {
  const total = chains.reduce((sum, chain) => sum + chain.files().length, 0);
  let intact = 0;
  const progress = (): string => `verified ${intact} of ${total} files`;
  await reporting(shell, progress, async () => {
    for (const chain of chains)
      for (const file of chain.files()) {
        if (chain.read(file) !== undefined) intact++;
        await setImmediate();
      }
  });
  shell.out(`${progress()}\n`);
}

function flushesIn({ histories }: Archive): readonly ListedFlush[] {
  const chains = histories.flatMap(({ chains }) => chains);
  const recorded = chains.flatMap(chain =>
    chain
      .files()
      .filter(({ hasFlush }) => hasFlush)
      .flatMap(file => chain.read(file)?.header.flushes ?? [])
      .map(flush => ({ ...flush, node: chain.node })),
  );
  const listed: ListedFlush[] = [];
  for (const { atMs, db, node } of recorded.sort((a, b) => a.atMs - b.atMs)) {
    if (atMs > (listed.at(-1)?.atMs ?? 0) + SAME_FLUSH_MS) listed.push({ atMs, dbs: new Set(), nodes: new Set() });
    listed.at(-1)!.dbs.add(db);
    listed.at(-1)!.nodes.add(node);
  }
  return listed;
}
