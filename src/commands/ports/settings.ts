/** Why a value was rejected. */
export interface SettingProblem {
  readonly name: string;
  readonly reason: string;
}

/** The configuration of the running node. */
export interface SettingsPort {
  /** The configuration for `CONFIG GET`, under Redis's names where Redis has the setting. Contains no secrets. */
  settings(): ReadonlyMap<string, string>;
  /** One setting of the schema, without the cost of `settings`. */
  readonly setting: (name: string) => string | undefined;
  /** The settings of `REDIS_TUNING` that were set on this node. Only `rdbcompression` has an effect. */
  readonly tuning: Map<string, string>;
  /** Changes startup settings atomically: all or none. */
  reconfigure(values: ReadonlyMap<string, string>): SettingProblem | undefined;
  /** The error for clients if this setting is cluster-wide, and the node is in no cluster or a member lacks the value. */
  refusalOfSetting(name: string): string | undefined;
  /** Keeps the value of `CONFIG SET requirepass` in memory, for `rewriteConfig`. */
  rememberPassword(password: Buffer): void;
  /** Gives all nodes this node's values of those settings that are cluster-wide. */
  shareSettings(names: readonly string[], done: () => void): void;
  /** Writes what has changed since the start to the configuration file. @returns the reason for a failure. */
  rewriteConfig(): string | undefined;
  /**
   * Sets `notify-keyspace-events` cluster-wide to a result of `parseEventSelection`. `done` is called once all
   * reachable members have it.
   */
  selectKeyspaceEvents(selection: string, done: () => void): void;
}
