import { MirrorEngine } from '../../mirror/mirror-engine.ts';
import { SLOT_COUNT, slotOf } from '../../protocol/redis/slots.ts';
import type { Report } from '../violation.ts';
import type { SimProcess } from '../world/sim-process.ts';
import { type Content, contentOf, type SimKey } from './stored-key.ts';
import { storedKeyspace } from './stored-keyspace.ts';

/** A key whose replicas differ. */
export interface Difference {
  readonly db: number;
  readonly key: string;
  /** Describes what each replica holds. */
  readonly held: string;
}

/**
 * The first key whose replicas differ, although they must converge once writes stop (invariant 6). All must be running.
 * It compares values, dots and expiries byte for byte, not the digests on which anti-entropy relies.
 *
 * **No false positives:** a value that has expired by *any* clock may be dropped on one replica but not another, so it
 * counts as dropped everywhere. Anti-entropy must find every other difference, and the timeout allows several rounds
 * with every peer.
 */
export function firstDifference(
  processes: readonly SimProcess[],
  keys: readonly SimKey[],
  fastestWallMs: number,
): Difference | undefined {
  for (const key of keys) {
    const difference = differenceAt(processes, key, fastestWallMs);
    if (difference !== undefined) return difference;
  }
  return undefined;
}

/** The content that all replicas hold; undefined for nil. */
export function agreedContent(
  processes: readonly SimProcess[],
  key: SimKey,
  fastestWallMs: number,
): Content | undefined {
  const keyspace = storedKeyspace(processes[0]!.node, key.db)!;
  const replicas = keyspace.placement.replicasOf(key.slot);
  const process = replicas.flatMap(replica => processes.find(({ name }) => name === replica.name) ?? [])[0]!;
  const content = contentOf(process, storedKeyspace(process.node, key.db)!, key);
  return content?.value === undefined || isExpired(content, fastestWallMs) ? undefined : content;
}

/**
 * Checks that each node holds only keys of the workload, each in the right slot, and only if it is a replica of that
 * slot.
 */
export function checkPlacement(processes: readonly SimProcess[], keys: readonly SimKey[], report: Report): void {
  const known = new Set(keys.map(({ name }) => name));
  for (const process of processes) {
    for (const db of new Set(keys.map(key => key.db))) {
      const { store, placement } = storedKeyspace(process.node, db)!;
      for (let slot = 0; slot < SLOT_COUNT; slot++) {
        if (store.accounts.recordsIn(slot) === 0) continue;
        store.scan(slot, 0, Number.POSITIVE_INFINITY, ref => {
          const key = store.records.keyOf(ref);
          const name = key.toString();
          if (known.has(name) && slotOf(key) === slot && placement.ownsSlot(slot)) return;
          report({
            kind: 'misplaced',
            what: `${process.name} holds ${JSON.stringify(name)} in slot ${slot} of db ${db}`,
          });
        });
      }
    }
  }
}

/** Checks that no mirror replica has needed a repair, which would hide a bug in gossip from the other checkers. */
export function checkNoHealing(processes: readonly SimProcess[], report: Report): void {
  for (const { name, node } of processes) {
    const engine = node.cluster?.engines.find(engine => engine instanceof MirrorEngine);
    for (const [db, { digestCheck }] of engine?.databases ?? [])
      if (digestCheck.mismatches > 0)
        report({ kind: 'healed', what: `db ${db} of ${name} differed from a replica with the same writes` });
  }
}

function differenceAt(processes: readonly SimProcess[], key: SimKey, fastestWallMs: number): Difference | undefined {
  const held: string[] = [];
  let first: string | undefined;
  let differs = false;
  for (const process of processes) {
    const keyspace = storedKeyspace(process.node, key.db)!;
    if (!keyspace.placement.ownsSlot(key.slot)) continue;
    const text = describe(contentOf(process, keyspace, key), fastestWallMs);
    held.push(`${process.name}: ${text}`);
    first ??= text;
    if (text !== first) differs = true;
  }
  return differs ? { db: key.db, key: key.name, held: held.join('; ') } : undefined;
}

function describe(content: Content | undefined, fastestWallMs: number): string {
  if (content === undefined) return 'nothing';
  const { dot, value, expiryAtMs, expiryDot } = content;
  const what = isExpired(content, fastestWallMs) ? 'expired' : (value?.toString('latin1') ?? 'tombstone');
  return `${what} (${dot}${expiryDot === '' ? '' : `, expires at ${expiryAtMs} by ${expiryDot}`})`;
}

function isExpired({ expiryAtMs }: Content, fastestWallMs: number): boolean {
  return expiryAtMs !== 0 && expiryAtMs <= fastestWallMs;
}
