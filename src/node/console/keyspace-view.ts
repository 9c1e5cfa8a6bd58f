import type { ServerKeyspace } from '../../commands/ports/keyspaces.ts';
import { quantileMicros } from '../../lib/histogram.ts';
import { sum } from '../../lib/sum.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { KeyspaceReport } from '../messages/report-messages.ts';
import type { Node } from '../node.ts';
import { addCounts } from '../reporting/add-counts.ts';
import type { GroupView, KeyspaceView, Margin } from '../reporting/views.ts';
import type { Member } from './member-view.ts';

/** Consecutive slots with the same replicas. */
interface ReplicaRange {
  readonly first: number;
  readonly last: number;
  readonly nodes: readonly { readonly name: string }[];
}

/** R or W, and the nodes whose responses count towards it. */
interface Quorum {
  readonly needed: number;
  readonly nodes: ReadonlySet<string>;
  /** If set, other nodes do not count as replicas: they are in other regions. */
  readonly among?: ReadonlySet<string>;
  /** Whether the nodes also count for slots that they do not own. */
  readonly isSloppy?: boolean;
}

/** @param groups its shards, if the keyspace is strong. */
export function keyspaceViewOf(
  node: Node,
  keyspace: ServerKeyspace,
  members: readonly Member[],
  groups: readonly GroupView[],
): KeyspaceView {
  const { db, lastDb, name, policy, durability } = keyspace;
  const reports = members.flatMap(member => {
    const report = reportOn(db, member);
    return report === undefined ? [] : [{ ...report, node: member.view.name }];
  });
  const evicted = reports.flatMap(({ eviction }) => eviction?.keys ?? []);
  const latencies: number[] = [];
  for (const report of reports) addCounts(latencies, report.latencies);
  return {
    db,
    lastDb,
    name,
    policy,
    durability,
    margin: policy === 'strong' ? marginOfGroups(groups) : marginOfReplicas(node, keyspace, members),
    keys: node.reports.keyCounts.of(db),
    usedBytes: sum(reports.map(({ usedBytes }) => usedBytes)),
    ...(evicted.length > 0 && {
      evictedKeys:
        policy === 'strong'
          ? Math.max(...evicted, groups.length > 1 ? Math.round(sum(evicted) / keyspace.replicas) : 0)
          : sum(evicted),
    }),
    filled: reports
      .filter(({ maxMemoryBytes, eviction }) => maxMemoryBytes > 0 && eviction?.mayRefuse !== false)
      .map(report => ({ node: report.node, share: report.usedBytes / report.maxMemoryBytes })),
    commandsPerSecond: sum(reports.map(({ commandsPerSecond }) => commandsPerSecond)),
    p50Micros: quantileMicros(latencies, 0.5),
    p99Micros: quantileMicros(latencies, 0.99),
    p99MicrosByMinute: slowestByMinute(reports.map(({ p99MicrosByMinute }) => p99MicrosByMinute)),
  };
}

function reportOn(db: number, { current }: Member): KeyspaceReport | undefined {
  return current?.keyspaces.find(keyspace => keyspace.db === db);
}

/** The margin of the shard that can lose the fewest voters. */
function marginOfGroups(groups: readonly GroupView[]): Margin {
  const [least = { copies: 0, usable: 0, needed: 1 }] = groups
    .map(({ voters }) => ({
      copies: voters.length,
      usable: voters.filter(({ state }) => state === 'votes').length,
      needed: Math.floor(voters.length / 2) + 1,
    }))
    .sort((a, b) => a.usable - a.needed - (b.usable - b.needed));
  const failingShare = 1 - groups.filter(({ hasMajority }) => hasMajority).length / Math.max(1, groups.length);
  return { ...least, failingShare, isReadable: failingShare === 0 };
}

/**
 * A rebuilding replica does not count for reads, except in a persistent eventual keyspace (`Keyspace.countsForRead`).
 * Reports do not say which slots it lacks, so this applies to all slots. A replica whose disk rejects writes does not
 * count for writes, nor for reads under blocking read repair.
 */
function marginOfReplicas({ server }: Node, keyspace: ServerKeyspace, members: readonly Member[]): Margin {
  const { db, policy, replicas, readNeed, writeNeed, durability, readRepair, sloppy } = keyspace;
  const living = members.filter(({ view }) => view.contact !== 'down');
  const isOnDisk = durability !== 'none';
  const readsIncomplete = policy !== 'mirror' && isOnDisk && readNeed === 1 && readNeed + writeNeed <= replicas;
  const readsNeedDisk = readRepair === 'blocking' && durability === 'sync' && readNeed > 1;
  const writes = ({ current }: Member): boolean => !isOnDisk || current?.health.refusal === undefined;
  const isComplete = (member: Member): boolean =>
    member.current === undefined ? !member.view.isRebuilding : !reportOn(db, member)?.rebuildingSlots;
  const reads = (member: Member): boolean =>
    (readsIncomplete || isComplete(member)) && (!readsNeedDisk || writes(member));
  const { region } = server.membership.self;
  const local = new Set(members.filter(({ view }) => view.region === region).map(({ view }) => view.name));
  const quorumOf = (level: string, needed: number, counts: (member: Member) => boolean): Quorum => ({
    needed,
    ...(level === 'local-quorum' && { among: local }),
    nodes: new Set(living.filter(counts).map(({ view }) => view.name)),
  });
  const owners = members.map(({ view }) => view).filter(({ ring }) => ring !== 'joining');
  const ranges =
    policy === 'mirror' ? [{ first: 0, last: SLOT_COUNT - 1, nodes: owners }] : server.membership.slotRanges(db);
  return marginOf(ranges, quorumOf(keyspace.read, readNeed, reads), {
    ...quorumOf(keyspace.write, writeNeed, writes),
    isSloppy: sloppy,
  });
}

/** The series all end with the current minute, but differ in length. */
function slowestByMinute(series: readonly (readonly (number | null)[])[]): readonly (number | null)[] {
  const length = Math.max(0, ...series.map(minutes => minutes.length));
  return Array.from({ length }, (_, minute) => {
    const known = series.flatMap(minutes => minutes.at(minute - length) ?? []);
    return known.length === 0 ? null : Math.max(...known);
  });
}

/** Checks every range, since two dead nodes out of 60 break a quorum only for the slots that they share. */
function marginOf(ranges: readonly ReplicaRange[], reads: Quorum, writes: Quorum): Margin {
  let worst = { copies: 0, usable: Number.POSITIVE_INFINITY, needed: 0 };
  let failingSlots = 0;
  let isReadable = true;
  for (const { first, last, nodes: replicas } of ranges) {
    let fails = false;
    for (const quorum of [reads, writes]) {
      const { needed, among } = quorum;
      const nodes = among === undefined ? replicas : replicas.filter(({ name }) => among.has(name));
      const usable = quorum.isSloppy ? quorum.nodes.size : nodes.filter(({ name }) => quorum.nodes.has(name)).length;
      if (usable - needed < worst.usable - worst.needed)
        worst = { copies: Math.max(usable, nodes.length), usable, needed };
      if (usable < needed) fails = true;
      if (usable < needed && quorum === reads) isReadable = false;
    }
    if (fails) failingSlots += last - first + 1;
  }
  return { ...worst, failingShare: failingSlots / SLOT_COUNT, isReadable };
}
