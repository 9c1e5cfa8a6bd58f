/** The lines that describe each form of a subcommand, in `COTERIE HELP` and in the command reference. */
export const COTERIE_HELP: Readonly<Record<string, readonly string[]>> = {
  'BACKUP <name> [NODE <node>]': ['Back up the on-disk data of this node, or of another node, under <name>.'],
  'CONFLICTS <key>': ['List the versions of <key> that lost to a concurrent write, newest first.'],
  'CONSISTENCY [READ <count>] [WRITE <count>]': [
    'Show or set the read quorum (R) and the write quorum (W) of this connection:',
    "a number, ONE, QUORUM, ALL, LOCAL-ONE, LOCAL-QUORUM, or DEFAULT for the keyspace's own.",
  ],
  'CONVERGED [<db>]': ['Count the slots of a keyspace whose replicas currently differ.'],
  'DEADLINE <unix-time-milliseconds>': [
    "Refuse this connection's later writes unless they run by this time; 0 for none. Replies with the node's time.",
  ],
  'DELFEED <stream>': ['Stop a change feed, and keep its stream.'],
  'DELIFFAILED <key>': ['In a transaction of a strong keyspace: delete <key> if an earlier write has failed.'],
  'EXPLAIN <key>': ["Show each replica's version of <key>, and the nodes for which it holds hints."],
  FEEDS: ['List the change feeds of this database.'],
  'GROUPS [BOOTSTRAP <db>[/<shard>]|PLACEMENT [FORCE]]': [
    'List the Raft groups of strong keyspaces: leader, term, members and applied indexes.',
    'BOOTSTRAP starts a new group from the most recent replica after a majority was lost.',
    'FORCE does so even if other voters may return; writes that only they have are lost.',
    'PLACEMENT names the group that commits ring changes.',
  ],
  KEYSPACES: ['List the keyspaces with their policies and their usage on this node.'],
  KILLSCRIPT: ['Stop a long script or function even if it has written. Its writes so far remain.'],
  'LINK DOWN|UP <node> <node>': ['Fault injection: cut the link between two nodes, or restore it.'],
  'NODE DOWN|UP <node>': ['Fault injection: isolate a node from all others, or reconnect it.'],
  'NODE FORGET <node>': ['Remove a permanently dead node from the cluster.'],
  'NODE LEAVE [<node>]': ['Decommission a node, by default this one: it hands off its data and leaves.'],
  NODES: ['List the members of the cluster as this node sees them.'],
  'QUARANTINE LIST | CLEAR | DROP <key>': [
    'List or drop records that this node withholds because their timestamps are in the future.',
  ],
  'REGION FORGET <region> [<region> ...] [FORCE]': [
    'Remove all nodes of a permanently dead region. Writes that it has not sent are lost.',
    'FORCE does so even if the region held the majority of the placement group.',
  ],
  'RESHARD <db> <shards>': [
    'Start to divide a strong keyspace among this many shards. Unlike coterie reshard,',
    'it does not check whether clients use commands that shards refuse.',
  ],
  'RING <key>': ['Show the slot of <key> and its replicas in ring order.'],
  'SESSION [<token>]': [
    "Return a token for this connection's session, or resume the session of a token:",
    'later commands then see everything that it has read and written.',
  ],
  'SETFEED <stream> [MAXLEN <count>] [PREFIX <prefix>] [EVENTS <classes>]': [
    'Append an entry to <stream> for each change of a key in this database.',
    'A new feed needs MAXLEN. An existing one keeps the options that are omitted.',
  ],
  'SHARDS <db>': ['Show the shards of a strong keyspace with their sizes, and the progress of a resharding.'],
  STANDALONE: ['Under cluster-view redis: show this connection all keys, and never redirect it.'],
  'SYNC [<db>]': ['Run one round of anti-entropy between this node and every other replica now.'],
};
