import type { SettingsPort } from '../../commands/server-ports/settings.ts';
import type { Log } from '../../ports/log.ts';
import type { NodeOptions } from '../node-options.ts';
import type { SharedSettings } from './shared-settings.ts';

const VALUE = 'config:';
/** Sorts before `VALUE`, so a node that restarts without a disk receives these entries first. */
const CONFIGURED = 'config-of:';
/** Precedes each value, because an empty entry is a tombstone. */
const MARK = '=';

type Options = Pick<NodeOptions, 'name' | 'preset' | 'settings' | 'configuredSettings'>;

/**
 * The settings that decide which keys exist, and that `CONFIG SET` therefore changes on all nodes: eviction policies,
 * and under the preset, where any node may be the leader that evicts, also `maxmemory`.
 *
 * The latest change wins, whether by `CONFIG SET` or by editing a file. For that, each node records the value that it
 * was configured with. If it restarts with another, that one becomes the cluster's.
 */
export class ClusterConfig {
  readonly #options: Options;
  readonly #settings: Pick<SharedSettings, 'entries' | 'set'>;
  readonly #reconfigure: SettingsPort['reconfigure'];
  readonly #log: Log;
  readonly #names: readonly string[];
  /** Entries to publish once the node is a member. */
  readonly #unpublished = new Map<string, string>();

  constructor(
    options: Options,
    settings: Pick<SharedSettings, 'entries' | 'set'>,
    reconfigure: SettingsPort['reconfigure'],
    log: Log,
  ) {
    this.#options = options;
    this.#settings = settings;
    this.#reconfigure = reconfigure;
    this.#log = log;
    const shared = options.preset === undefined ? /^(db\d+\.)?maxmemory-policy$/ : /^(db\d+\.)?maxmemory(-policy)?$/;
    this.#names = [...(options.configuredSettings?.keys() ?? [])].filter(name => shared.test(name));
  }

  /** Implements `SettingsPort.shareSettings`. */
  share(names: readonly string[], done: () => void): void {
    const entries = names
      .filter(name => this.#names.includes(name))
      .map(name => [VALUE + name, MARK + this.#options.settings.get(name)] as const)
      .filter(([key, value]) => this.#valueOf(key) !== value);
    if (entries.length === 0) done();
    else this.#settings.set(new Map(entries), done);
  }

  /** Call this when shared settings have changed. */
  adopt(): void {
    this.#unpublished.clear();
    for (const name of this.#names) {
      const shared = this.#valueOf(VALUE + name);
      if (shared === undefined) continue;
      const key = `${CONFIGURED}${this.#options.name}:${name}`;
      const [recorded, configured] = [this.#valueOf(key), MARK + this.#options.configuredSettings!.get(name)];
      if (recorded !== configured) this.#unpublished.set(key, configured);
      const isEdited = recorded !== undefined && recorded !== configured;
      if (isEdited) this.#unpublished.set(VALUE + name, configured);
      this.#apply(name, (isEdited ? configured : shared).slice(MARK.length));
    }
  }

  /** Call this on each tick while the node is a member. */
  publish(): void {
    if (this.#unpublished.size > 0) this.#settings.set(new Map(this.#unpublished), () => {});
  }

  #valueOf(key: string): string | undefined {
    return this.#settings.entries.get(key)?.value;
  }

  #apply(name: string, value: string): void {
    if (this.#options.settings.get(name) === value) return;
    const problem = this.#reconfigure(new Map([[name, value]]));
    if (problem === undefined) this.#log.info("using the cluster's value of a setting", { name, value });
    else this.#log.warn("cannot use the cluster's value of a setting", { name, value, reason: problem.reason });
  }
}
