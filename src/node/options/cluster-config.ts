import type { SettingsPort } from '../../commands/ports/settings.ts';
import type { Log } from '../../lib/ports/log.ts';
import { KEYSPACE_EVENTS } from '../../protocol/redis/keyspace-event-flags.ts';
import type { SettingEntry } from '../messages/setting-messages.ts';
import type { Overridable } from '../settings/config-edits.ts';
import type { SharedSettings } from '../settings/shared-settings.ts';
import type { NodeOptions } from './node-options.ts';

const PREFIX = 'config:';
/** Precedes each value, because an empty entry is a tombstone. */
const MARK = '=';

type Options = Pick<NodeOptions, 'preset' | 'settings'> & Partial<Pick<NodeOptions, 'keyspaceEvents'>>;

/**
 * The settings that decide which keys exist, and that `CONFIG SET` therefore changes on all nodes: eviction policies,
 * and under the preset, where any node may be the leader that evicts, also `maxmemory`. It also shares the
 * `search-*` settings, so that a query has the same answer on every node.
 *
 * As with users, the latest `CONFIG SET` overrides every node's configuration, until that is edited (`ConfigEdits`).
 */
export class ClusterConfig implements Overridable {
  /** What this node has started with, including `notify-keyspace-events`. */
  readonly #configured: ReadonlyMap<string, string>;
  readonly #values: Options['settings'];
  readonly #settings: Pick<SharedSettings, 'set'>;
  readonly #reconfigure: SettingsPort['reconfigure'];
  readonly #log: Log;
  readonly #sharedNames: RegExp;

  constructor(
    options: Options,
    settings: Pick<SharedSettings, 'set'>,
    reconfigure: SettingsPort['reconfigure'],
    log: Log,
  ) {
    this.#values = options.settings;
    this.#settings = settings;
    this.#reconfigure = reconfigure;
    this.#log = log;
    this.#sharedNames =
      options.preset === undefined ? /^(db\d+\.)?maxmemory-policy$/ : /^(db\d+\.)?maxmemory(-policy)?$/;
    const shared = [...options.settings].filter(([name]) => this.#isShared(name));
    this.#configured = new Map([...shared, [KEYSPACE_EVENTS, options.keyspaceEvents ?? '']]);
  }

  /** Whether `CONFIG SET` of this setting changes all nodes. */
  isClusterWide(name: string): boolean {
    return this.#configured.has(name);
  }

  configuredValues(): ReadonlyMap<string, string> {
    return this.#configured;
  }

  settingFor(directive: string): Pick<SettingEntry, 'name' | 'value'> | undefined {
    const value = this.#configured.get(directive);
    if (value === undefined) return undefined;
    return directive === KEYSPACE_EVENTS
      ? { name: directive, value }
      : { name: PREFIX + directive, value: MARK + value };
  }

  /** Implements `SettingsPort.shareSettings`. */
  share(names: readonly string[], done: () => void): void {
    const entries = names
      .filter(name => this.#isShared(name))
      .map(name => [PREFIX + name, MARK + this.#values.get(name)] as const);
    if (entries.length === 0) done();
    else this.#settings.set(new Map(entries), done);
  }

  /**
   * Call this with the shared settings that have changed.
   *
   * @param isStarting whether the node's values are still those of its configuration.
   */
  adopt(entries: readonly SettingEntry[], isStarting: boolean): void {
    for (const entry of entries) {
      const name = entry.name.slice(PREFIX.length);
      if (entry.name.startsWith(PREFIX) && this.#isShared(name))
        this.#apply(name, entry.value.slice(MARK.length), isStarting);
    }
  }

  #isShared(name: string): boolean {
    return (this.#sharedNames.test(name) || name.startsWith('search-')) && this.#values.has(name);
  }

  #apply(setting: string, value: string, isStarting: boolean): void {
    const former = this.#values.get(setting);
    if (former === value) return;
    const problem = this.#reconfigure(new Map([[setting, value]]));
    if (problem !== undefined)
      this.#log.warn("cannot use the cluster's value of a setting", { setting, value, reason: problem.reason });
    else if (isStarting)
      this.#log.warn("the cluster's value of a setting overrides the configuration: CONFIG REWRITE saves it", {
        setting,
        value,
        configured: former,
      });
    else this.#log.info("using the cluster's value of a setting", { setting, value });
  }
}
