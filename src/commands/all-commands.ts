import { ACL } from './acl/acl.ts';
import { BITCOUNT, BITPOS } from './bitmaps/bitcount-bitpos.ts';
import { BITFIELD, BITFIELD_RO } from './bitmaps/bitfield.ts';
import { BITOP } from './bitmaps/bitop.ts';
import { GETBIT, SETBIT } from './bitmaps/setbit-getbit.ts';
import { CLUSTER_COMMANDS } from './cluster/cluster.ts';
import { CLIENT } from './connection/client.ts';
import { PING_SELECT_COMMANDS } from './connection/ping-select.ts';
import { COTERIE } from './coterie/coterie.ts';
import { CommandTable } from './dispatch/command-table.ts';
import { GEOADD_GEOPOS_COMMANDS } from './geo/geoadd-geopos.ts';
import { GEOSEARCH_COMMANDS } from './geo/geosearch.ts';
import { HEXPIRE_HTTL_COMMANDS } from './hashes/hexpire-httl.ts';
import { HGETALL_HSCAN_COMMANDS } from './hashes/hgetall-hscan.ts';
import { HGETEX_HSETEX_COMMANDS } from './hashes/hgetex-hsetex.ts';
import { HINCRBY_COMMANDS } from './hashes/hincrby.ts';
import { HSET_HGET_COMMANDS } from './hashes/hset-hget.ts';
import { HYPERLOGLOG_COMMANDS } from './hyperloglog/pfadd-pfcount.ts';
import { DEL_EXISTS_COMMANDS } from './keys/del-exists.ts';
import { DUMP } from './keys/dump.ts';
import { EXPIRE_COMMANDS } from './keys/expire.ts';
import { MOVE_SWAPDB_COMMANDS } from './keys/move-swapdb.ts';
import { OBJECT_MEMORY_COMMANDS } from './keys/object-memory.ts';
import { RENAME_COPY_COMMANDS } from './keys/rename-copy.ts';
import { RESTORE } from './keys/restore.ts';
import { SCAN_FLUSH_COMMANDS } from './keys/scan-flush.ts';
import { SORT_COMMANDS } from './keys/sort.ts';
import { BLPOP_COMMANDS } from './lists/blpop.ts';
import { LMOVE_COMMANDS } from './lists/lmove.ts';
import { LPOP_COMMANDS } from './lists/lpop.ts';
import { LPOS_LREM_COMMANDS } from './lists/lpos-lrem.ts';
import { LPUSH_LRANGE_COMMANDS } from './lists/lpush-lrange.ts';
import { MODULE_TYPES } from './module-types.ts';
import { PUBSUB_COMMANDS } from './pubsub/pubsub.ts';
import { EVAL_COMMANDS } from './scripting/eval.ts';
import { FUNCTION_COMMANDS } from './scripting/function.ts';
import { SEARCH_COMMANDS } from './search/search-commands.ts';
import { FT_CONFIG } from './search/search-config.ts';
import { SENTINEL } from './sentinel/sentinel.ts';
import { commandCommand } from './server/command.ts';
import { CONFIG } from './server/config.ts';
import { DEBUG } from './server/debug.ts';
import { FAILOVER } from './server/failover.ts';
import { HOTKEYS } from './server/hotkeys.ts';
import { INFO } from './server/info.ts';
import { LATENCY } from './server/latency.ts';
import { MODULE } from './server/module.ts';
import { MONITOR } from './server/monitor.ts';
import { SAVE_COMMANDS } from './server/save.ts';
import { SLOWLOG } from './server/slowlog.ts';
import { SYNC_COMMANDS } from './server/sync.ts';
import { TIME_SHUTDOWN_COMMANDS } from './server/time-shutdown.ts';
import { WAIT_COMMANDS } from './server/wait.ts';
import { SADD_SMEMBERS_COMMANDS } from './sets/sadd-smembers.ts';
import { SINTER_SUNION_COMMANDS } from './sets/sinter-sunion.ts';
import { SPOP_COMMANDS } from './sets/spop.ts';
import { BZPOP_COMMANDS } from './sorted-sets/bzpop.ts';
import { ZADD, ZINCRBY } from './sorted-sets/zadd.ts';
import { ZPOP_COMMANDS } from './sorted-sets/zpop.ts';
import { ZRANDMEMBER_ZSCAN_COMMANDS } from './sorted-sets/zrandmember-zscan.ts';
import { ZRANGE_COMMANDS } from './sorted-sets/zrange.ts';
import { ZSCORE_ZRANK_COMMANDS } from './sorted-sets/zscore-zrank.ts';
import { ZUNION_ZINTER_COMMANDS } from './sorted-sets/zunion-zinter.ts';
import { XACK_XCLAIM_COMMANDS } from './streams/xack-xclaim.ts';
import { XADD_XRANGE_COMMANDS } from './streams/xadd-xrange.ts';
import { XCFGSET_XIDMPRECORD_COMMANDS } from './streams/xcfgset-xidmprecord.ts';
import { XDELEX_XACKDEL_COMMANDS } from './streams/xdelex-xackdel.ts';
import { XGROUP } from './streams/xgroup.ts';
import { XINFO } from './streams/xinfo.ts';
import { XNACK } from './streams/xnack.ts';
import { XPENDING_COMMANDS } from './streams/xpending.ts';
import { XREAD_COMMANDS } from './streams/xread.ts';
import { COMPARE_AND_SET_COMMANDS } from './strings/compare-and-set.ts';
import { GET_SET_COMMANDS } from './strings/get-set.ts';
import { GETRANGE_SETRANGE_COMMANDS } from './strings/getrange-setrange.ts';
import { INCR_COMMANDS } from './strings/incr.ts';
import { INCREX } from './strings/increx.ts';
import { LCS } from './strings/lcs.ts';
import { MSETEX } from './strings/msetex.ts';
import { SETEX_GETEX_COMMANDS } from './strings/setex-getex.ts';
import { TRANSACTION_COMMANDS } from './transactions/multi-exec.ts';

/** Creates the table of all commands. It is stateless, so nodes and connections can share one. */
export function createCommandTable(): CommandTable {
  const table: CommandTable = new CommandTable([
    GETBIT,
    SETBIT,
    BITCOUNT,
    BITPOS,
    BITOP,
    BITFIELD,
    BITFIELD_RO,
    ...CLUSTER_COMMANDS,
    ...PING_SELECT_COMMANDS,
    CLIENT,
    ...GEOADD_GEOPOS_COMMANDS,
    ...GEOSEARCH_COMMANDS,
    ...HSET_HGET_COMMANDS,
    ...HINCRBY_COMMANDS,
    ...HGETALL_HSCAN_COMMANDS,
    ...HEXPIRE_HTTL_COMMANDS,
    ...HGETEX_HSETEX_COMMANDS,
    ...HYPERLOGLOG_COMMANDS,
    ...DEL_EXISTS_COMMANDS,
    ...EXPIRE_COMMANDS,
    ...OBJECT_MEMORY_COMMANDS,
    DUMP,
    RESTORE,
    ...RENAME_COPY_COMMANDS,
    ...MOVE_SWAPDB_COMMANDS,
    ...SORT_COMMANDS,
    ...SCAN_FLUSH_COMMANDS,
    ...LPUSH_LRANGE_COMMANDS,
    ...LPOP_COMMANDS,
    ...LMOVE_COMMANDS,
    ...BLPOP_COMMANDS,
    ...LPOS_LREM_COMMANDS,
    ...PUBSUB_COMMANDS,
    ...EVAL_COMMANDS,
    ...FUNCTION_COMMANDS,
    INFO,
    CONFIG,
    ...TIME_SHUTDOWN_COMMANDS,
    ...WAIT_COMMANDS,
    FAILOVER,
    MODULE,
    SLOWLOG,
    HOTKEYS,
    LATENCY,
    MONITOR,
    DEBUG,
    ...SAVE_COMMANDS,
    ...SYNC_COMMANDS,
    ...SADD_SMEMBERS_COMMANDS,
    ...SPOP_COMMANDS,
    ...SINTER_SUNION_COMMANDS,
    ZADD,
    ZINCRBY,
    ...ZSCORE_ZRANK_COMMANDS,
    ...ZRANGE_COMMANDS,
    ...ZPOP_COMMANDS,
    ...ZRANDMEMBER_ZSCAN_COMMANDS,
    ...ZUNION_ZINTER_COMMANDS,
    ...BZPOP_COMMANDS,
    ...XADD_XRANGE_COMMANDS,
    ...XREAD_COMMANDS,
    XGROUP,
    ...XACK_XCLAIM_COMMANDS,
    ...XPENDING_COMMANDS,
    XINFO,
    ...XDELEX_XACKDEL_COMMANDS,
    XNACK,
    ...XCFGSET_XIDMPRECORD_COMMANDS,
    ...GET_SET_COMMANDS,
    ...SETEX_GETEX_COMMANDS,
    ...INCR_COMMANDS,
    ...GETRANGE_SETRANGE_COMMANDS,
    LCS,
    INCREX,
    MSETEX,
    ...COMPARE_AND_SET_COMMANDS,
    ...Object.values(MODULE_TYPES).flatMap(({ commands }) => commands),
    ...SEARCH_COMMANDS,
    FT_CONFIG,
    ...TRANSACTION_COMMANDS,
    ACL,
    COTERIE,
    SENTINEL,
    commandCommand(() => table),
  ]);
  return table;
}
