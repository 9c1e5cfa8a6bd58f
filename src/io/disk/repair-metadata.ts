import { readdirSync } from 'node:fs';
import type { DamageMarkers } from './damage-markers.ts';
import { isLevelDb, markAsTree } from './leveldb/migration.ts';
import { LsmTree } from './lsm/lsm-tree.ts';
import { hasManifest } from './lsm/manifest.ts';

const TREE_FILE = /^(?:MANIFEST(?:\.copy|-0)?|WAL-END|\d+\.table)$/;
const LEVELDB_FILE = /^(?:MANIFEST-\d{6,}|\d+\.(?:ldb|log))$/;

/**
 * Makes a locked store openable whose `CURRENT` or manifests are damaged or missing. Only the latter loses anything.
 *
 * @throws the system error
 */
export function repairMetadata(directory: string, markers: DamageMarkers): void {
  const names = readdirSync(directory);
  const isMarked = names.includes('CURRENT') && !isLevelDb(directory);
  if (!isMarked && (names.some(name => LEVELDB_FILE.test(name)) || !names.some(name => TREE_FILE.test(name)))) return;
  if (!hasManifest(directory)) {
    markers.addNewLosses([
      'its manifest is damaged or missing, so keys may have older values or be back after a flush',
    ]);
    LsmTree.salvage(directory);
  }
  if (!isMarked) markAsTree(directory);
}
