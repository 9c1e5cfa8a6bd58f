import type { z } from 'zod';
import { IMMUTABLE } from '../commands/server/config-set.ts';
import type { SettingProblem } from '../commands/server-ports/settings.ts';
import type { Config } from '../config/config.ts';
import { configGet, syncsEveryWrite } from '../config/config-get.ts';
import { withKeyspaceSetting } from '../config/keyspace-settings.ts';
import { configSchema } from '../config/schema.ts';
import { settings } from '../config/setting.ts';
import type { Log } from '../ports/log.ts';
import type { ClientAddresses } from './client/client-server.ts';
import { maxClientsByOpenFiles } from './open-files.ts';
import type { Certificates } from './tls/certificates.ts';

/** Maps the values of Redis's `loglevel` to `log-level`. */
const LOG_LEVELS: ReadonlyMap<string, string> = new Map([
  ...['debug', 'verbose', 'notice'].map(level => [level, 'info'] as const),
  ['warning', 'warn'],
  ['nothing', 'silent'],
]);

/** The valid values of Redis's settings that choose how much may be lost in a crash. */
const PERSISTENCE: ReadonlyMap<string, RegExp> = new Map([
  ['appendfsync', /^(always|everysec|no)$/i],
  ['save', /^(\d+ \d+( |$))*$/],
]);

/** The configuration of a running node, including changes by `CONFIG SET`. */
export class LiveConfig {
  /** What `CONFIG GET` shows. Always the same object. */
  readonly shown = new Map<string, string>();
  readonly #log: Log;
  readonly #certificates: Certificates | undefined;
  #current: Config;
  #clients: ClientAddresses = { plain: undefined, tls: undefined };

  constructor(config: Config, log: Log, certificates: Certificates | undefined) {
    this.#current = config;
    this.#log = log;
    this.#certificates = certificates;
  }

  get current(): Config {
    return this.#current;
  }

  /** Records the client ports once they are bound. */
  listensOn(clients: ClientAddresses): void {
    this.#clients = clients;
    this.#show();
  }

  /** Implements `SettingsPort.reconfigure`. */
  change(values: ReadonlyMap<string, string>): SettingProblem | undefined {
    let next = this.#current;
    const files: Record<string, string> = {};
    for (const [name, text] of values) {
      if (next.tls !== undefined && Object.hasOwn(next.tls.files, name)) files[name] = text;
      else {
        const changed = this.#with(next, name, text);
        if ('reason' in changed) return changed;
        next = changed;
      }
    }
    // Reload certificates last, because success takes effect at once. Unchanged paths are reread, as in Redis.
    const [name] = Object.keys(files);
    const reason = name && this.#certificates!.reload(files);
    if (reason) return { name: name!, reason };
    this.#current = { ...next, tls: next.tls && { ...next.tls, files: this.#certificates!.current.files } };
    this.#log.setLevel?.(next['log-level']);
    this.#show();
    return undefined;
  }

  #with(config: Config, given: string, text: string): Config | SettingProblem {
    if (text === this.shown.get(given)) return config;
    if (PERSISTENCE.get(given)?.test(text) && syncsEveryWrite(config)) return config;
    const ofKeyspace = withKeyspaceSetting(config, given, text);
    if (typeof ofKeyspace === 'string') return { name: given, reason: `argument must be ${ofKeyspace}` };
    if (ofKeyspace !== undefined) return ofKeyspace;
    const [name, value] =
      given === 'loglevel' ? ['log-level', LOG_LEVELS.get(text.toLowerCase()) ?? text] : [given, text];
    const schema = (configSchema.shape as Partial<Record<string, z.ZodType>>)[name];
    const setting = schema && settings.get(schema);
    // An application that supplies its own log controls the level itself.
    if (!setting?.mutable || (name === 'log-level' && this.#log.setLevel === undefined))
      return { name: given, reason: IMMUTABLE };
    const { data } = schema!.safeParse(value);
    if (data === undefined) return { name: given, reason: `argument must be ${setting.allowed}` };
    if (name === 'maxclients' && Number(data) > maxClientsByOpenFiles())
      return {
        name,
        reason: `the process may open only enough files for ${maxClientsByOpenFiles()} clients (raise ulimit -n)`,
      };
    return { ...config, [name]: data };
  }

  #show(): void {
    for (const [name, value] of configGet(this.#current, this.#clients)) this.shown.set(name, value);
  }
}
