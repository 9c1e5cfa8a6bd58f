/** The types in `commands/module-types.ts`. Stored formats number them in this order, so only append. */
export const MODULE_TYPE_NAMES = ['ReJSON-RL', 'MBbloom--'] as const;
export type ModuleTypeName = (typeof MODULE_TYPE_NAMES)[number];

export function isModuleType(type: string | undefined): type is ModuleTypeName {
  return MODULE_TYPE_NAMES.includes(type as ModuleTypeName);
}

/** The type of a key, as `TYPE` reports it. */
export type ValueType = 'string' | 'hash' | 'list' | 'set' | 'zset' | 'stream' | ModuleTypeName;

/** The collection types that are CRDTs in eventual, quorum and mirror keyspaces. */
export const CRDT_TYPES = ['hash', 'set', 'zset'] as const;
export type CrdtType = (typeof CRDT_TYPES)[number];

/** The error text of Redis 7. */
export const WRONG_TYPE = 'WRONGTYPE Operation against a key holding the wrong kind of value';

/** Receives a value: the writer of a reply, or of a message to another node. */
export interface ValueSink {
  /** Copies `source[start, end)`. */
  bulkRange(source: Buffer, start: number, end: number): void;
  /** Keeps the bytes by reference: they must be immutable. */
  bulk(bytes: Uint8Array): void;
}
