import { z } from 'zod';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { sha256Hex } from '../../lib/sha.ts';
import { MAX_VALUE_LENGTH, type SettingEntry } from '../messages/setting-messages.ts';
import type { SharedSettings } from './shared-settings.ts';

/** The shared setting with a node's record. It sorts after the users, which a joining node needs first. */
const RECORD = 'was-configured:';

/** File times come from a clock that is updated once per scheduler tick, so they lag by up to this long. */
const FILE_CLOCK_LAG_MS = 10;

const record = z.object({
  /** The modification time of the file. */
  modifiedMs: z.number().optional(),
  /** False if the values did not all fit. Otherwise a directive that is not listed was absent. */
  isComplete: z.boolean(),
  /** Each directive, the time of its last edit or 0, and hashes of the values that are no edit. */
  values: z.array(z.tuple([z.string(), z.number(), z.array(z.string())])),
});

/** Where a node's configuration comes from. */
export interface ConfigOrigin {
  /** The modification time of the redis.conf, in Unix milliseconds; undefined without one. */
  modifiedMs(): number | undefined;
  /** What `CONFIG REWRITE` cannot change, because an option overrides the file, or the setting has no directive. */
  readonly overridden: ReadonlySet<string>;
}

/** Directives whose values shared settings can override. */
export interface Overridable {
  /** Their values in this node's configuration, the most important first. */
  configuredValues(): ReadonlyMap<string, string>;
  /**
   * The shared setting that gives all nodes the configured value; undefined if none is to be written.
   *
   * @param isEdited whether a directive was edited with this one or later.
   */
  settingFor(
    directive: string,
    isEdited: (directive: string) => boolean,
  ): Pick<SettingEntry, 'name' | 'value'> | undefined;
}

export interface ConfigEditsHost {
  readonly self: NodeName;
  readonly clock: Clock;
  readonly log: Log;
  readonly origin: ConfigOrigin;
  readonly settings: Pick<SharedSettings, 'entries' | 'merge' | 'set'>;
  readonly parts: readonly Overridable[];
}

/**
 * Lets an edit of a node's configuration replace an earlier `CONFIG SET` or `ACL SETUSER` (decision 0041).
 *
 * Each node records what it was configured with. A value that differs at its next start has been edited. The edit is
 * one more write of the shared setting, at the time of the file, so the last write still wins. Without a record nothing
 * counts as an edit: a new node's file may come from an old template.
 */
export class ConfigEdits {
  readonly #host: ConfigEditsHost;
  /** By directive: hashes of the values that the next start may find without an edit. */
  readonly #hashes: Map<string, readonly string[]>;
  /** By directive: when it was last edited, in Unix milliseconds. */
  readonly #editedMs = new Map<string, number>();
  #modifiedMs: number | undefined;
  #awaitsRecord = true;
  #isRecorded = false;

  /** Create this before any shared setting is adopted. */
  constructor(host: ConfigEditsHost) {
    this.#host = host;
    this.#modifiedMs = host.origin.modifiedMs();
    const values = host.parts.flatMap(part => [...part.configuredValues()]);
    this.#hashes = new Map(values.map(([directive, value]) => [directive, [hashOf(value)]]));
  }

  /** Call this when shared settings have changed, before they take effect. It replaces those that precede an edit. */
  apply(): void {
    const { self, settings, parts, log } = this.#host;
    const previous = this.#awaitsRecord ? settings.entries.get(RECORD + self) : undefined;
    if (previous !== undefined) this.#findEdits(previous);
    for (const [directive, atMs] of this.#editedMs) {
      const isEdited = (other: string) => (this.#editedMs.get(other) ?? 0) >= atMs;
      const edit = parts.map(part => part.settingFor(directive, isEdited)).find(each => each !== undefined);
      const current = edit && settings.entries.get(edit.name);
      if (current === undefined || current.atMs >= atMs || current.value === edit!.value) continue;
      log.info('the configuration was edited after the last command, and changes the value of all nodes', {
        directive,
      });
      settings.merge([{ ...edit!, atMs, by: self }]);
    }
  }

  /** Call this once the disk is read. A record that only the peers have is that of a machine whose disk was replaced. */
  ignoreLaterRecord(): void {
    this.#awaitsRecord = false;
  }

  /** Call this at every tick while the node is a member. */
  tick(isMember: (name: NodeName) => boolean): void {
    if (this.#isRecorded) return;
    this.#isRecorded = true;
    this.#awaitsRecord = false;
    const { entries } = this.#host.settings;
    // This node may not know yet of a member that has joined since its last start.
    const lastMs = entries.get(RECORD + this.#host.self)?.atMs ?? 0;
    const departed = [...entries.values()].filter(
      ({ name, value, atMs }) =>
        name.startsWith(RECORD) && value !== '' && atMs < lastMs && !isMember(name.slice(RECORD.length)),
    );
    this.#record(departed.map(({ name }) => name));
  }

  /** Call this with what `CONFIG REWRITE` has written, which is no edit. An undefined value was removed. */
  rewritten(values: ReadonlyMap<string, string | undefined>): void {
    const { origin } = this.#host;
    for (const [directive, value] of values) {
      const option = origin.overridden.has(directive) ? (this.#hashes.get(directive)?.slice(0, 1) ?? []) : [];
      if (value === undefined) this.#hashes.delete(directive);
      else this.#hashes.set(directive, [...option, hashOf(value)]);
    }
    this.#modifiedMs = origin.modifiedMs();
    if (this.#isRecorded) this.#record([]);
  }

  #findEdits(entry: SettingEntry): void {
    this.#awaitsRecord = false;
    const previous = parseRecord(entry.value);
    if (previous === undefined) return;
    const nowMs = Math.floor(this.#host.clock.wallMs());
    // If the file is unchanged, the edit is in an option, a variable or another file, and its time is unknown.
    const fileMs = this.#modifiedMs === previous.modifiedMs ? undefined : this.#modifiedMs;
    const atMs = fileMs === undefined ? nowMs : Math.min(nowMs, Math.ceil(fileMs) + FILE_CLOCK_LAG_MS);
    const known = new Map(previous.values.map(([directive, editedMs, hashes]) => [directive, { editedMs, hashes }]));
    for (const directive of new Set([...this.#hashes.keys(), ...known.keys()])) {
      const before = known.get(directive);
      const isEdited = before ? !before.hashes.includes(this.#hashes.get(directive)?.[0] ?? '') : previous.isComplete;
      const editedMs = isEdited ? atMs : (before?.editedMs ?? 0);
      if (editedMs > 0) this.#editedMs.set(directive, editedMs);
    }
  }

  /** @param obsolete other records to delete. */
  #record(obsolete: readonly string[]): void {
    const all = Array.from(this.#hashes, ([directive, hashes]) => [
      directive,
      this.#editedMs.get(directive) ?? 0,
      hashes,
    ]);
    const textOf = (count: number): string =>
      JSON.stringify({ modifiedMs: this.#modifiedMs, isComplete: count === all.length, values: all.slice(0, count) });
    let count = all.length;
    while (textOf(count).length > MAX_VALUE_LENGTH) count >>= 1;
    const deletions = obsolete.map(name => [name, ''] as const);
    this.#host.settings.set(new Map([[RECORD + this.#host.self, textOf(count)], ...deletions]), () => {});
  }
}

function hashOf(value: string): string {
  return sha256Hex(Buffer.from(value)).slice(0, 12);
}

function parseRecord(text: string): z.output<typeof record> | undefined {
  try {
    return record.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}
