// What a coordinator asks of the shards: internal commands, from log version 5 on. By default the client's command
// follows the name, and the reply is a list of strings.

/** On each slot once: replies with the chunks of the shard's part of the result. */
export const READ_INDEX = 'read-index';

/** In the root shard: replies with the name and the arguments of the index's definition. */
export const RESOLVE_INDEX = 'resolve-index';

/** On each slot once, with the arguments of a definition: deletes the keys that belong in such an index. */
export const DELETE_DOCUMENTS = 'delete-documents';

/** In the root shard: changes the catalog, which the other shards then copy with the scripts. */
export const DEFINE_INDEX = 'define-index';

/** In the root shard: replies with the names of the indexes. */
export const LIST_INDEXES = 'list-indexes';

export const SHARD_OPERATIONS = [READ_INDEX, RESOLVE_INDEX, DELETE_DOCUMENTS, DEFINE_INDEX, LIST_INDEXES] as const;

export type ShardOperation = (typeof SHARD_OPERATIONS)[number];
