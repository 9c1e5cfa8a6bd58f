import { ACL } from './acl/commands.ts';
import { BITMAP_COMMANDS } from './bitmaps/commands.ts';
import { BLOCKING_LIST_COMMANDS } from './blocking-lists.ts';
import { BLOCKING_SORTED_SET_COMMANDS } from './blocking-sorted-sets.ts';
import { CLIENT } from './client.ts';
import { CLUSTER_COMMANDS } from './cluster.ts';
import type { Command } from './command.ts';
import { CommandTable } from './command-table.ts';
import { COMPARE_AND_SET } from './compare-and-set.ts';
import { CONFIG } from './config.ts';
import { CONNECTION_COMMANDS } from './connection.ts';
import { COTERIE } from './coterie.ts';
import { COUNTER_COMMANDS } from './counters.ts';
import { DEBUG } from './debug.ts';
import { DUMP } from './dump.ts';
import { EXPIRY_COMMANDS } from './expiry.ts';
import { FUNCTION_COMMANDS } from './functions.ts';
import { GEO_MEMBER_COMMANDS } from './geo/members.ts';
import { GEO_SEARCH_COMMANDS } from './geo/searches.ts';
import { HASH_NUMBER_COMMANDS } from './hash-numbers.ts';
import { HASH_COMMANDS } from './hashes.ts';
import { HYPERLOGLOG_COMMANDS } from './hyperloglog/commands.ts';
import { INFO } from './info.ts';
import { commandCommand } from './introspection.ts';
import { KEY_INTROSPECTION } from './key-introspection.ts';
import { KEY_COMMANDS } from './keys.ts';
import { LATENCY } from './latency.ts';
import { LCS } from './lcs.ts';
import { LIST_MOVES } from './list-moves.ts';
import { LIST_POPS } from './list-pops.ts';
import { LIST_SEARCHES } from './list-searches.ts';
import { LIST_COMMANDS } from './lists.ts';
import { MONITOR } from './monitor.ts';
import { PERSISTENCE_COMMANDS } from './persistence.ts';
import { PUBSUB_COMMANDS } from './pubsub.ts';
import { RANDOM_MEMBER_COMMANDS } from './random-members.ts';
import { RANGE_COMMANDS } from './ranges.ts';
import { RESTORE } from './restore.ts';
import { SCRIPT_COMMANDS } from './scripts.ts';
import { SENTINEL } from './sentinel.ts';
import { SERVER_COMMANDS } from './server-commands.ts';
import { SET_ALGEBRA_COMMANDS } from './set-algebra.ts';
import { SET_COMMANDS } from './sets.ts';
import { SEVERAL_KEY_COMMANDS } from './several-keys.ts';
import { SLOWLOG } from './slowlog.ts';
import { SORT_COMMANDS } from './sort.ts';
import { SORTED_SET_ALGEBRA } from './sorted-set-algebra.ts';
import { SORTED_SET_POPS } from './sorted-set-pops.ts';
import { SORTED_SET_RANGES } from './sorted-set-ranges.ts';
import { SORTED_SET_SAMPLES } from './sorted-set-samples.ts';
import { SORTED_SET_COMMANDS } from './sorted-sets.ts';
import { CLAIM_COMMANDS } from './streams/claims.ts';
import { ENTRY_COMMANDS } from './streams/entries.ts';
import { XGROUP } from './streams/groups.ts';
import { XINFO } from './streams/info.ts';
import { PENDING_COMMANDS } from './streams/pending.ts';
import { READ_COMMANDS } from './streams/reads.ts';
import { STRING_VARIANTS } from './string-variants.ts';
import { STRING_COMMANDS } from './strings.ts';
import { TRANSACTION_COMMANDS } from './transactions.ts';
import { WHOLE_HASH_COMMANDS } from './whole-hashes.ts';
import { WHOLE_KEYSPACE_COMMANDS } from './whole-keyspace.ts';

/** Creates the table of all commands. It has no state, so one table serves any number of nodes and connections. */
export function createCommandTable(): CommandTable {
  const commands: readonly Command[] = [
    ...STRING_COMMANDS,
    ...STRING_VARIANTS,
    ...COUNTER_COMMANDS,
    ...RANGE_COMMANDS,
    LCS,
    ...BITMAP_COMMANDS,
    ...HYPERLOGLOG_COMMANDS,
    ...KEY_COMMANDS,
    ...EXPIRY_COMMANDS,
    ...KEY_INTROSPECTION,
    DUMP,
    RESTORE,
    ...COMPARE_AND_SET,
    ...SEVERAL_KEY_COMMANDS,
    ...HASH_COMMANDS,
    ...SORTED_SET_COMMANDS,
    ...SORTED_SET_RANGES,
    ...SORTED_SET_POPS,
    ...SORTED_SET_SAMPLES,
    ...SORTED_SET_ALGEBRA,
    ...GEO_MEMBER_COMMANDS,
    ...GEO_SEARCH_COMMANDS,
    ...LIST_COMMANDS,
    ...LIST_POPS,
    ...LIST_MOVES,
    ...BLOCKING_LIST_COMMANDS,
    ...BLOCKING_SORTED_SET_COMMANDS,
    ...LIST_SEARCHES,
    ...SORT_COMMANDS,
    ...HASH_NUMBER_COMMANDS,
    ...WHOLE_HASH_COMMANDS,
    ...SET_COMMANDS,
    ...RANDOM_MEMBER_COMMANDS,
    ...SET_ALGEBRA_COMMANDS,
    ...ENTRY_COMMANDS,
    ...READ_COMMANDS,
    XGROUP,
    ...CLAIM_COMMANDS,
    ...PENDING_COMMANDS,
    XINFO,
    ...CONNECTION_COMMANDS,
    CLIENT,
    ACL,
    commandCommand(() => table),
    INFO,
    CONFIG,
    ...SERVER_COMMANDS,
    SLOWLOG,
    LATENCY,
    MONITOR,
    DEBUG,
    ...PERSISTENCE_COMMANDS,
    ...WHOLE_KEYSPACE_COMMANDS,
    ...CLUSTER_COMMANDS,
    ...TRANSACTION_COMMANDS,
    ...PUBSUB_COMMANDS,
    ...SCRIPT_COMMANDS,
    ...FUNCTION_COMMANDS,
    SENTINEL,
    COTERIE,
  ];
  const table = new CommandTable(commands);
  return table;
}
