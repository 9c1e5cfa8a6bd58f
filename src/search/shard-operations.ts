// What a coordinator asks of the shards: internal commands, from log version 5 on. By default the client's command
// follows the name, and the reply is a list of strings.

/** On each slot once: replies with the chunks of the shard's part of the result. */
export const READ_INDEX = 'read-index';

/** In the root shard: replies with the name and the arguments of the index's definition. */
export const RESOLVE_INDEX = 'resolve-index';

/** On each slot once, with the arguments of a definition: deletes the keys that belong in such an index. */
export const DELETE_DOCUMENTS = 'delete-documents';

/**
 * `list-page position definition…`, in the shard of that scan position: replies with the next position, and the keys
 * between the two that may belong in such an index. From log version 6 on.
 */
export const LIST_PAGE = 'list-page';

/** `delete-page position next count key… definition…`: `DELETE_DOCUMENTS` for the keys of one page. */
export const DELETE_PAGE = 'delete-page';

/** In the root shard: changes the catalog, which the other shards then copy with the scripts. */
export const DEFINE_INDEX = 'define-index';

/** In the root shard: replies with the names of the indexes. */
export const LIST_INDEXES = 'list-indexes';

export const SHARD_OPERATIONS = [
  READ_INDEX,
  RESOLVE_INDEX,
  DELETE_DOCUMENTS,
  LIST_PAGE,
  DELETE_PAGE,
  DEFINE_INDEX,
  LIST_INDEXES,
] as const;

export type ShardOperation = (typeof SHARD_OPERATIONS)[number];
