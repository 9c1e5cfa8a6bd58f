import type { ServerGroup } from '../../commands/ports/replication.ts';
import { fromInfo, type Metric, type Sample } from './metric.ts';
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
  fromInfo('gauge', 'hints_bytes', 'hintsBytes', 'Memory used by hints; limited by hint-max-bytes.'),
  fromInfo('counter', 'hints_replayed_total', 'hintsReplayed', 'Records delivered by hinted handoff.'),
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
  fromInfo('counter', 'anti_entropy_records_total', 'syncRecords', 'Records received through anti-entropy.'),
  fromInfo(
    'counter',
    'read_repairs_total',
    'readRepairs',
    'Stale replicas that were sent a newer version after a read.',
  ),
  fromInfo(
    'counter',
    'forwarded_operations_total',
    'forwarded',
    'Operations that this node has forwarded to a replica of their key.',
  ),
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
    labels: ['keyspace', 'shard'],
    help: '1 if this node is the Raft leader of the strong keyspace.',
    read: scrape => scrape.groups.map(group => [leads(scrape, group), group.name, ...shardLabel(group.shard)]),
  },
  perOwnGroup('raft_term', 'term', 'The Raft term, on members of the group. Each election increments it.'),
  perOwnGroup('raft_commit_index', 'commit', 'The last entry that this member knows to be committed.'),
  perOwnGroup('raft_log_bytes', 'logBytes', "Size of this member's log."),
  {
    type: 'counter',
    name: 'raft_local_reads_total',
    labels: ['keyspace', 'shard'],
    help: 'Reads that this voter has served without a message: under a lease, as the only voter, or after READONLY.',
    read: ({ groups }) =>
      groups.flatMap(({ localReads, name, shard }) =>
        localReads === undefined ? [] : [[localReads, name, ...shardLabel(shard)]],
      ),
  },
  {
    type: 'gauge',
    name: 'raft_lag_entries',
    labels: ['keyspace', 'peer', 'shard'],
    help: 'On the leader: committed entries that the member had not applied at its last report.',
    read: scrape => scrape.groups.filter(group => leads(scrape, group)).flatMap(entriesBehind),
  },
  {
    type: 'gauge',
    name: 'resharding_slots',
    labels: ['keyspace'],
    help: 'Slots of a strong keyspace that have yet to move to another shard.',
    read: ({ node, keyspaces }) =>
      keyspaces.flatMap(({ db, name }) => {
        const shards = node.server.shards(db);
        return typeof shards === 'string' ? [] : [[shards.slotsToMove, name]];
      }),
  },
];

/** A keyspace with one shard has no such label. */
function shardLabel(shard: number | undefined): readonly string[] {
  return shard === undefined ? [] : [String(shard)];
}

function leads({ node }: Scrape, { leader, term }: ServerGroup): boolean {
  return term > 0 && leader === node.member.identity().name;
}

/** A gauge for each Raft group of which this node is a member. */
function perOwnGroup(name: string, field: 'term' | 'commit' | 'logBytes', help: string): Metric {
  return {
    type: 'gauge',
    name,
    labels: ['keyspace', 'shard'],
    help,
    read: ({ groups }) =>
      groups.filter(({ term }) => term > 0).map(group => [group[field], group.name, ...shardLabel(group.shard)]),
  };
}

/** While a node's previous process is being replaced, the node has two members. The more advanced one counts. */
function entriesBehind({ name, shard, commit, members }: ServerGroup): readonly Sample<number>[] {
  const applied = new Map<string, number>();
  for (const member of members) applied.set(member.node, Math.max(member.applied, applied.get(member.node) ?? 0));
  return [...applied].map(([node, index]) => [Math.max(0, commit - index), name, node, ...shardLabel(shard)]);
}
