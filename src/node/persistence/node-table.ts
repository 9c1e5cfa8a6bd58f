import { z } from 'zod';
import type { ProcessIncarnation } from '../../cluster/failure-detector/member.ts';
import { FORMER_ACTORS } from '../../cluster/failure-detector/member-table.ts';
import type { ClusterIdentity } from '../../cluster/topology/topology.ts';
import { parseCluster } from '../../cluster/topology/topology-wire.ts';
import type { Completeness } from '../../engine-host/engine-storage.ts';
import { readerOf } from '../../lib/byte-reader.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import * as wire from '../../lib/message-schemas.ts';
import type { Disk, DiskEntry, DiskFailure } from '../../lib/ports/disk.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import type { Rewrite, RewriteBudget } from '../../lib/rewrite.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { parseSettingEntry, type SettingEntry } from '../messages/setting-messages.ts';
import { type Lineage, type Mark, parseLineage, parseMark } from './lineage.ts';

/** The node's own metadata on disk. */
export interface StoredNode {
  /** The node that the directory belongs to. */
  readonly name: NodeName;
  readonly cluster: ClusterIdentity;
  /** The node's last HLC timestamp at its last clean shutdown; 0 if there was none. */
  readonly lastStamp: number;
  /** By database number. Without an entry, more than the most recent writes may be missing. */
  readonly completeness: ReadonlyMap<number, Completeness>;
  /**
   * Another process has replaced this node. The directory may hold deleted data whose tombstones the others have
   * collected.
   */
  readonly isSuperseded: boolean;
  /** Another member has proved that this is an old copy of the store. It counts as superseded too. */
  readonly isOldCopy: boolean;
  /** Undefined if the entry is damaged, or the directory predates it. */
  readonly lineage: Lineage | undefined;
  /** The last known mark of each other member's store. */
  readonly marks: ReadonlyMap<NodeName, Mark>;
  /** The most recent processes that used this disk, oldest first. */
  readonly actors: readonly string[];
  /** The boot number of the last process. Undefined if the entry is damaged, or the directory predates it. */
  readonly bootNumber: number | undefined;
  /** The last known process of each other member. */
  readonly incarnations: ReadonlyMap<NodeName, ProcessIncarnation>;
}

/** What `NodeTable.read` has found. */
export interface NodeTableContents {
  /** Undefined if no identity was found. */
  readonly stored: StoredNode | undefined;
  /** The shared settings. A store that replaces another one has them before it has an identity. */
  readonly settings: readonly SettingEntry[];
  /** The keys of the entries whose checksums have failed. */
  readonly damagedKeys: readonly Uint8Array[];
  /** Whether any entry is unreadable. */
  readonly isDamaged: boolean;
}

const storedKeyspace = z.object({
  db: wire.db,
  lastDb: wire.db,
  isStrong: z.boolean(),
  replicas: z.union([z.int().min(1), z.literal('all')]),
});
export type StoredKeyspace = wire.Parsed<typeof storedKeyspace>;

const IDENTITY = 1;
const LAST_STAMP = 2;
const COMPLETENESS = 3;
const SUPERSEDED = 4;
/** The identity is stored twice, because nothing on the disk can be used without it. */
const IDENTITY_AGAIN = 5;
const ACTORS = 6;
const BOOT_NUMBER = 7;
const INCARNATION = 8;
const SETTING = 9;
// 0.8.0 has an entry 10, which is ignored.
const CACHES = 11;
const LINEAGE = 12;
const MARK = 13;
const KEYSPACES = 15;

/** The entry that says which node and which cluster the disk belongs to. */
export const IDENTITY_KEY = Uint8Array.of(DiskTable.node, IDENTITY);
/** The keyspaces that could evict by age at the last backup, one byte each. Only a restore reads it. */
export const CACHES_KEY = Uint8Array.of(DiskTable.node, CACHES);
/** The keyspaces that were on disk at the last backup. Only a restore reads it. */
export const KEYSPACES_KEY = Uint8Array.of(DiskTable.node, KEYSPACES);
const IDENTITY_AGAIN_KEY = Uint8Array.of(DiskTable.node, IDENTITY_AGAIN);
const SPARE_IDENTITY = [Uint8Array.of(DiskTable.spareIdentity), Uint8Array.of(DiskTable.spareIdentity + 1)] as const;
const SUPERSEDED_KEY = Uint8Array.of(DiskTable.node, SUPERSEDED);
const LAST_STAMP_KEY = Uint8Array.of(DiskTable.node, LAST_STAMP);
const ACTORS_KEY = Uint8Array.of(DiskTable.node, ACTORS);
const BOOT_NUMBER_KEY = Uint8Array.of(DiskTable.node, BOOT_NUMBER);
const LINEAGE_KEY = Uint8Array.of(DiskTable.node, LINEAGE);
const NOTHING = new Uint8Array(0);
const COMPLETENESS_VALUES = {
  complete: NOTHING,
  'missing-tail': Uint8Array.of(1),
  torn: Uint8Array.of(2),
} as const satisfies Record<Completeness, Uint8Array>;

/**
 * The disk entries about the node itself: its identity, cluster and processes, its clock, its keyspaces' completeness,
 * and the shared settings.
 */
export class NodeTable {
  readonly #disk: Disk;
  readonly #name: NodeName;
  /** What the disk should have, by `keyName`. */
  readonly #entries = new Map<string, Uint8Array>();

  constructor(disk: Disk, name: NodeName) {
    this.#disk = disk;
    this.#name = name;
  }

  putCluster(cluster: ClusterIdentity): void {
    const identity = Buffer.from(JSON.stringify({ name: this.#name, ...cluster }));
    this.#put(IDENTITY_KEY, identity);
    this.#put(IDENTITY_AGAIN_KEY, identity);
    this.#put(SPARE_IDENTITY[0], identity);
  }

  putLastStamp(stamp: number): void {
    this.#put(LAST_STAMP_KEY, numberBytes(stamp));
  }

  putSuperseded(): void {
    this.#put(SUPERSEDED_KEY, NOTHING);
  }

  putOldCopy(): void {
    this.#put(SUPERSEDED_KEY, Uint8Array.of(1));
  }

  putLineage(lineage: Lineage): void {
    this.#put(LINEAGE_KEY, Buffer.from(JSON.stringify(lineage)));
  }

  putMark(name: NodeName, mark: Mark): void {
    this.#put(namedKey(MARK, name), Buffer.from(JSON.stringify(mark)));
  }

  deleteMark(name: NodeName): void {
    this.#delete(namedKey(MARK, name));
  }

  putActors(actors: readonly string[]): void {
    this.#put(ACTORS_KEY, Buffer.from(JSON.stringify(actors)));
  }

  putBootNumber(bootNumber: number): void {
    this.#put(BOOT_NUMBER_KEY, numberBytes(bootNumber));
  }

  setCaches(dbs: readonly number[]): void {
    if (dbs.length === 0) this.#disk.delete(CACHES_KEY);
    else this.#disk.put(CACHES_KEY, Uint8Array.from(dbs));
  }

  putKeyspaces(keyspaces: readonly StoredKeyspace[]): void {
    this.#put(KEYSPACES_KEY, Buffer.from(JSON.stringify(keyspaces)));
  }

  putIncarnation({ actor, bootNumber }: ProcessIncarnation): void {
    this.#put(namedKey(INCARNATION, nodeOfActor(actor)), Buffer.concat([numberBytes(bootNumber), Buffer.from(actor)]));
  }

  deleteIncarnation(name: NodeName): void {
    this.#delete(namedKey(INCARNATION, name));
  }

  putSetting(entry: SettingEntry): void {
    this.#put(namedKey(SETTING, entry.name), Buffer.from(JSON.stringify(entry)));
  }

  deleteSetting(name: string): void {
    this.#delete(namedKey(SETTING, name));
  }

  setCompleteness(db: number, completeness: Completeness | undefined): void {
    const key = completenessKey(db);
    if (completeness === undefined) this.#delete(key);
    else this.#put(key, COMPLETENESS_VALUES[completeness]);
  }

  #put(key: Uint8Array, value: Uint8Array): void {
    this.#entries.set(keyName(key), value);
    this.#disk.put(key, value);
  }

  #delete(key: Uint8Array): void {
    this.#entries.delete(keyName(key));
    this.#disk.delete(key);
  }

  /** Leaves out `CACHES_KEY`, which a backup or the archive writes when it needs it. */
  *rewrite(budget: RewriteBudget): Rewrite {
    for (const name of [...this.#entries.keys()]) {
      while (!budget.take(this.#entries.get(name)?.length ?? 0)) yield;
      const value = this.#entries.get(name);
      if (value !== undefined) this.#disk.put(Buffer.from(name, 'latin1'), value);
    }
    return [
      [Uint8Array.of(DiskTable.node), CACHES_KEY],
      [LINEAGE_KEY, Uint8Array.of(DiskTable.node + 1)],
      SPARE_IDENTITY,
    ];
  }

  /** Changes nothing on the disk. */
  read(done: (contents: NodeTableContents, failure: DiskFailure | undefined) => void): void {
    const damagedKeys: Uint8Array[] = [];
    let identity: Pick<StoredNode, 'name' | 'cluster'> | undefined;
    let lastStamp = 0;
    const completeness = new Map<number, Completeness>();
    let isDamaged = false;
    let isSuperseded = false;
    let isOldCopy = false;
    let lineage: Lineage | undefined;
    const marks = new Map<NodeName, Mark>();
    let actors: readonly string[] = [];
    let bootNumber: number | undefined;
    const incarnations = new Map<NodeName, ProcessIncarnation>();
    const settings: SettingEntry[] = [];
    const end = (failure: DiskFailure | undefined): void => {
      const fields = { lastStamp, completeness, isSuperseded, actors, bootNumber, incarnations };
      const stored = identity && { ...identity, ...fields, isOldCopy, lineage, marks };
      done({ stored, settings, damagedKeys, isDamaged }, failure);
    };
    this.#disk.scan(Uint8Array.of(DiskTable.node), Uint8Array.of(DiskTable.node + 1), {
      entry: ({ key, value }) => {
        if (key[1] !== CACHES) this.#entries.set(keyName(key), Buffer.from(value));
        if (key[1] === IDENTITY || key[1] === IDENTITY_AGAIN) {
          const found = parseIdentity(value);
          isDamaged ||= found === undefined;
          identity ??= found;
        } else if (key[1] === LAST_STAMP && value.length === 8) lastStamp = readerOf(value).f64();
        else if (key[1] === COMPLETENESS && key.length === 3) {
          completeness.set(key[2]!, completenessIn(value));
        } else if (key[1] === SUPERSEDED) [isSuperseded, isOldCopy] = [true, value.length > 0];
        else if (key[1] === LINEAGE) lineage = parseLineage(parseJson(value.toString()));
        else if (key[1] === MARK) {
          const mark = parseMark(parseJson(value.toString()));
          if (mark !== undefined) marks.set(nodeOfActor(mark.actor), mark);
        } else if (key[1] === ACTORS) actors = parseActors(value);
        else if (key[1] === BOOT_NUMBER && value.length === 8) bootNumber = readerOf(value).f64();
        else if (key[1] === INCARNATION) {
          const incarnation = parseIncarnation(value);
          if (incarnation !== undefined) incarnations.set(nodeOfActor(incarnation.actor), incarnation);
        } else if (key[1] === SETTING) {
          const entry = parseSettingEntry(parseJson(value.toString()));
          if (entry !== undefined) settings.push(entry);
        }
      },
      damaged: key => {
        isDamaged = true;
        // The key of this entry is enough.
        if (key[1] === SUPERSEDED) isSuperseded = true;
        else damagedKeys.push(Buffer.from(key));
      },
      end: failure => {
        if (failure !== undefined || identity !== undefined || this.#disk.lost === undefined) return end(failure);
        const entry = ({ value }: DiskEntry): void => {
          identity = parseIdentity(value);
        };
        this.#disk.scan(...SPARE_IDENTITY, { entry, damaged: () => {}, end });
      },
    });
  }
}

/** Decodes the value of `KEYSPACES_KEY`. */
export function parseKeyspaces(value: Uint8Array): readonly StoredKeyspace[] | undefined {
  return z.array(storedKeyspace).safeParse(parseJson(Buffer.from(value).toString())).data;
}

/** Decodes the value of `IDENTITY_KEY`. Releases up to 0.8.0 may have a placeholder in `name`, and `owner` or `node`. */
export function parseIdentity(value: Uint8Array): Pick<StoredNode, 'name' | 'cluster'> | undefined {
  const fields = wire.fieldsOf(parseJson(Buffer.from(value).toString()));
  const cluster = parseCluster(fields);
  const name = wire.name.safeParse(fields?.['owner'] ?? fields?.['node'] ?? fields?.['name']).data;
  return name !== undefined && cluster !== undefined ? { name, cluster } : undefined;
}

/** The entry exists only if the keyspace lacks at most its last writes. */
export function completenessKey(db: number): Uint8Array {
  return Uint8Array.of(DiskTable.node, COMPLETENESS, db);
}

function completenessIn(value: Uint8Array): Completeness {
  if (value.length === 0) return 'complete';
  return value[0] === COMPLETENESS_VALUES.torn[0] ? 'torn' : 'missing-tail';
}

function namedKey(kind: number, name: string): Uint8Array {
  return Buffer.concat([Uint8Array.of(DiskTable.node, kind), Buffer.from(name)]);
}

function parseIncarnation(value: Buffer): ProcessIncarnation | undefined {
  const actor = Buffer.from(value.subarray(8)).toString();
  return wire.isActor(actor) ? { actor, bootNumber: readerOf(value).f64() } : undefined;
}

function numberBytes(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeDoubleBE(value);
  return bytes;
}

function parseActors(value: Uint8Array): readonly string[] {
  return wire.list(wire.actor, FORMER_ACTORS).safeParse(parseJson(Buffer.from(value).toString())).data ?? [];
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
