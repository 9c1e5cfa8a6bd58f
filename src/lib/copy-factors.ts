/*
 * How many copies of some bytes exist at once. Limits and budgets multiply a size by these factors. Those of stored
 * values are in `types/dataset/require-memory.ts`.
 */

/** A request's bytes are in memory as input, as a log entry, and twice each on their way to the disk as entry and value. */
export const BYTE_COPIES = 6;
/** Each node admits a large request on its own, so a voter of a cluster also holds those of the others. */
export const REPLICATED_BYTE_COPIES = 12;
/** In databases 0 to 2, values that are already acknowledged also fill the queues to the disk and to each replica. */
export const LEADERLESS_BYTE_COPIES = 24;
/** Most commands create an object for each argument. */
export const ARGUMENT_COPIES = 2;

/** A reply is written, joined into one buffer, and copied to a connection, a script or another node. */
export const REPLY_COPIES = 3;
/** A large script is compiled twice, each time into Lua's memory and an image of that, beside the request's own copies. */
export const SOURCE_COPIES = 12;

/** The name of a CRDT collection's field is copied from the index, and then into the cache. */
export const LOADED_COPIES = 2;
/** The sources and the result of a command on several CRDT collections are each in memory as a payload and as a collection. */
export const MULTI_KEY_COPIES = 4;

/** A write is on disk up to three times at once: in the Raft log, in the WAL, and in the table that is made of that. */
export const DISK_COPIES = 3;
