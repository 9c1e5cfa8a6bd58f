import type { BackupResult, ReadProgress } from '../../lib/ports/disk.ts';
import type { ServerSaves } from './saves.ts';

export interface ServerDisk {
  /** All changes before this time are durable. Unix milliseconds. */
  readonly lastFlushWallMs: number;
  /** The error reply while the disk rejects writes. */
  readonly refusal: string | undefined;
  /** As `SpaceAccount.roomBytes`; undefined if it is not limited. */
  readonly roomBytes?: number | undefined;
  /** Whether this node has no room for writes that grow the data. */
  readonly isFull?: boolean;
  /** As `Disk.loadProgress`. */
  readonly loadProgress?: ReadProgress | undefined;
  /** Changes that are not durable yet. */
  readonly pendingChanges: number;
  /** Flushes all changes. `done` is called once, asynchronously, with an error reply on failure. */
  save(done: (error: string | undefined) => void): void;
  /** Starts a flush of all changes. `isSaving` is true until it finishes; `lastSave` then has the result. */
  saveInBackground(): void;
  readonly isSaving: boolean;
  readonly lastSave: 'ok' | 'err';
  /** For how long the save has been in progress; undefined if there is none. */
  readonly savingForMs: number | undefined;
  /** The duration of the last save; undefined if there was none. */
  readonly lastSaveMs: number | undefined;
}

/** Persistence and backups. */
export interface StoragePort {
  /** Whether the node is still reading its data from disk. */
  isLoading(): boolean;
  /** Undefined for a node that keeps everything in memory. */
  readonly disk: ServerDisk | undefined;
  /** Only `coterie server` writes Redis's files. */
  readonly saves?: ServerSaves | undefined;
  /** Returns undefined without `archive-dir`. */
  readonly archive?: (() => ArchiveStatus | undefined) | undefined;
  /** Backs up the current on-disk data. Calls `done` once, possibly synchronously, with the path or an error reply. */
  backup(name: string, done: (made: BackupResult) => void): void;
  /** Like `backup`, on any member. The backup is stored on that member's machine. */
  backupMember(member: string, name: string, done: (made: BackupResult) => void): void;
}

export interface ArchiveStatus {
  /** The last moment that can be restored, in Unix milliseconds; undefined until this process knows of one. */
  readonly archivedMs: number | undefined;
  /** The age of that moment, or else of the process. */
  readonly lagMs: number;
  /** About the first moment that can be restored. */
  readonly firstMs: number | undefined;
  readonly bytes: number;
  readonly isWritingBase: boolean;
  /** Why the last changes or the last base could not be written. */
  readonly failure: string | undefined;
}
