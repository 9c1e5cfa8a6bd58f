import type { ServerGroup } from '../../commands/server-ports/replication.ts';
import type { Metric, Sample } from './metric.ts';
import type { Scrape } from './scrape.ts';

/** Metrics of replication lag and repair. */
export const REPLICATION_METRICS: readonly Metric[] = [
  {
    type: 'gauge',
    name: 'hints',
    labels: ['peer'],
    help: 'Pending hints: records that the member has missed.',
    read: ({ lag }) => lag.hints.map(({ hints, peer }) => [hints, peer]),
  },
  {
    type: 'gauge',
    name: 'hint_age_seconds',
    labels: ['peer'],
    help: 'Age of the oldest pending hint for the member; 0 if there is none.',
    read: ({ lag }) => lag.hints.map(({ ageSeconds, peer }) => [ageSeconds, peer]),
  },
  {
    type: 'gauge',
    name: 'hints_bytes',
    help: 'Memory used by hints; limited by hint-max-bytes.',
    read: scrape => scrape.statistic('hintsBytes'),
  },
  {
    type: 'counter',
    name: 'hints_replayed_total',
    help: 'Records delivered by hinted handoff.',
    read: ({ node }) => node.counters.hintsReplayed,
  },
  {
    type: 'counter',
    name: 'hints_dropped_total',
    labels: ['reason'],
    help: 'Hints dropped because of their age or the memory limit.',
    read: ({ node }) => [
      [node.counters.hintsExpired, 'age'],
      [node.counters.hintsOverflowed, 'memory'],
    ],
  },
  {
    type: 'gauge',
    name: 'anti_entropy_age_seconds',
    labels: ['keyspace', 'peer'],
    help: 'Time since the start of the last complete anti-entropy round with the member.',
    read: scrape => scrape.lag.antiEntropy.map(({ ageMs, db, peer }) => [ageMs / 1000, scrape.nameOf(db), peer]),
  },
  {
    type: 'counter',
    name: 'anti_entropy_records_total',
    help: 'Records received through anti-entropy.',
    read: ({ node }) => node.counters.syncRecords,
  },
  {
    type: 'counter',
    name: 'read_repairs_total',
    help: 'Stale replicas that were sent a newer version after a read.',
    read: ({ node }) => node.counters.readRepairs,
  },
  {
    type: 'counter',
    name: 'forwarded_operations_total',
    help: 'Operations that this node has forwarded to a replica of their key.',
    read: ({ node }) => node.counters.forwarded,
  },
  {
    type: 'histogram',
    name: 'mirror_lag_seconds',
    labels: ['keyspace'],
    help: "Age of other nodes' writes when they became visible on this node.",
    read: scrape => scrape.lag.mirrors.map(({ delays, db }) => [delays, scrape.nameOf(db)]),
  },
  {
    type: 'gauge',
    name: 'mirror_sync_age_seconds',
    labels: ['keyspace'],
    help: 'Time since this node was last fully caught up with another member.',
    read: scrape => scrape.lag.mirrors.map(({ ageMs, db }) => [ageMs / 1000, scrape.nameOf(db)]),
  },
  {
    type: 'counter',
    name: 'mirror_digest_mismatches_total',
    labels: ['keyspace'],
    help: 'Ranges of slots that differed from a member with the same writes, and were fetched again.',
    read: scrape => scrape.lag.mirrors.map(({ mismatches, db }) => [mismatches, scrape.nameOf(db)]),
  },
  {
    type: 'gauge',
    name: 'raft_leader',
    labels: ['keyspace'],
    help: '1 if this node is the Raft leader of the strong keyspace.',
    read: scrape => scrape.groups.map(group => [leads(scrape, group), group.name]),
  },
  {
    type: 'gauge',
    name: 'raft_term',
    labels: ['keyspace'],
    help: 'The Raft term, on members of the group. Each election increments it.',
    read: scrape => ownGroups(scrape).map(({ term, name }) => [term, name]),
  },
  {
    type: 'gauge',
    name: 'raft_commit_index',
    labels: ['keyspace'],
    help: 'The last entry that this member knows to be committed.',
    read: scrape => ownGroups(scrape).map(({ commit, name }) => [commit, name]),
  },
  {
    type: 'gauge',
    name: 'raft_log_bytes',
    labels: ['keyspace'],
    help: "Size of this member's log.",
    read: scrape => ownGroups(scrape).map(({ logBytes, name }) => [logBytes, name]),
  },
  {
    type: 'gauge',
    name: 'raft_lag_entries',
    labels: ['keyspace', 'peer'],
    help: 'On the leader: committed entries that the member had not applied at its last report.',
    read: scrape => scrape.groups.filter(group => leads(scrape, group)).flatMap(entriesBehind),
  },
];

function leads({ node }: Scrape, { leader, term }: ServerGroup): boolean {
  return term > 0 && leader === node.member.identity().name;
}

/** The groups of which this node is a member. */
function ownGroups({ groups }: Scrape): readonly ServerGroup[] {
  return groups.filter(({ term }) => term > 0);
}

/** While a node's previous process is being replaced, the node has two members. The more advanced one counts. */
function entriesBehind({ name, commit, members }: ServerGroup): readonly Sample<number>[] {
  const applied = new Map<string, number>();
  for (const member of members) applied.set(member.node, Math.max(member.applied, applied.get(member.node) ?? 0));
  return [...applied].map(([node, index]) => [Math.max(0, commit - index), name, node]);
}
