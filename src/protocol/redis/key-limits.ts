import { asBuffer } from '../../lib/own-bytes.ts';

/**
 * The longest key, in bytes. A key must fit into a bus message (`maxMessageBytes`) together with the largest value and
 * its metadata, and `keyName` must fit into a string.
 */
export const MAX_KEY_BYTES = 512 * 1024;

/** A key as a string, for use in a Map: its bytes as latin1, so that different keys have different names. */
export function keyName(key: Uint8Array): string {
  return asBuffer(key).toString('latin1');
}

/**
 * The hash in which a strong keyspace records the elements that it may have to redeliver (`legacy-deliveries.ts`).
 */
export const REDELIVERY_KEY = Buffer.from('coterie:unconfirmed');

/**
 * The progress of `coterie import --follow`, in its lowest target database (`tools/follow/checkpoint.ts`).
 */
export const CHECKPOINT_KEY = Buffer.from('coterie:import-checkpoint');

/**
 * Begins the names of the temporary keys of an import or a restore (`tools/fenced-writer.ts`,
 * `tools/value-restorer.ts`).
 */
export const RESTORE_PREFIX = 'coterie-restore:';

export function isOfRestore(key: Uint8Array): boolean {
  for (let i = 0; i < RESTORE_PREFIX.length; i++) if (key[i] !== RESTORE_PREFIX.charCodeAt(i)) return false;
  return key.length > RESTORE_PREFIX.length;
}

/** Redis's maximum string length, its default `proto-max-bulk-len`. */
export const MAX_STRING_BYTES = 512 << 20;
