import { type ConfigPorts, settingsOf } from '../../commands/server/redis-tunables.ts';
import type { NodePorts } from '../node-options.ts';

/** Tracks what differs from the configuration file, for `CONFIG REWRITE`. Create it before anything changes. */
export class UnsavedConfig {
  readonly #server: ConfigPorts;
  readonly #write: NodePorts['rewriteConfig'];
  #savedSettings: ReadonlyMap<string, string>;
  #savedUsers: string;

  constructor(server: ConfigPorts, write: NodePorts['rewriteConfig']) {
    this.#server = server;
    this.#write = write;
    this.#savedSettings = settingsOf(server);
    this.#savedUsers = this.#users().join('\n');
  }

  /** Implements `SettingsPort.rewriteConfig`. */
  save(): string | undefined {
    if (this.#write === undefined) return 'The server is running without a config file';
    const [settings, users] = [settingsOf(this.#server), this.#users()];
    const changed = new Map([...settings].filter(([name, value]) => value !== this.#savedSettings.get(name)));
    const failure = this.#write(changed, users.join('\n') === this.#savedUsers ? undefined : users);
    if (failure === undefined) [this.#savedSettings, this.#savedUsers] = [settings, users.join('\n')];
    return failure;
  }

  #users(): string[] {
    const lines = Array.from(this.#server.users.all(), ({ name, rules }) => `${name} ${rules.text}`);
    return lines.map(line => Buffer.from(line, 'latin1').toString());
  }
}
