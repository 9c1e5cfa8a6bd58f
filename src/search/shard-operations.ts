// What a coordinator asks of the shards: internal commands, from log version 5 on. The client's command follows each
// name, and the reply is a list of strings.

/** On each slot once: replies with the chunks of the shard's part of the result. */
export const READ_INDEX = 'read-index';

/** On each slot once: deletes the keys that belong in the index. */
export const DELETE_DOCUMENTS = 'delete-documents';

/** In the root shard: changes the catalog, which the other shards then copy with the scripts. */
export const DEFINE_INDEX = 'define-index';

/** In the root shard: replies with the names of the indexes. */
export const LIST_INDEXES = 'list-indexes';

export const SHARD_OPERATIONS = [READ_INDEX, DELETE_DOCUMENTS, DEFINE_INDEX, LIST_INDEXES] as const;

export type ShardOperation = (typeof SHARD_OPERATIONS)[number];
