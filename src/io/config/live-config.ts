import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import type { SettingProblem } from '../../commands/ports/settings.ts';
import { IMMUTABLE } from '../../commands/server/config-set.ts';
import type { Config } from '../../config/config.ts';
import { configGet, syncsEveryWrite } from '../../config/config-get.ts';
import { withKeyspaceSetting } from '../../config/keyspace-settings.ts';
import { ownKeyword } from '../../config/redis/directive-rules.ts';
import { bufferLimitFor, defaultOutputLimits, parseOutputLimits } from '../../config/redis/output-limits.ts';
import { SERVER_SETTINGS } from '../../config/redis/server-settings.ts';
import { configSchema, REDIS_NAMES, SETTINGS, type SettingName } from '../../config/schema.ts';
import type { Log } from '../../lib/ports/log.ts';
import { DEFAULT_REQUEST_LIMITS } from '../../protocol/resp/request-limits.ts';
import type { ClientAddresses } from '../client-port/client-server.ts';
import { maxClientsByOpenFiles } from '../startup/open-files.ts';
import type { Certificates } from '../tls/certificates.ts';

/** The valid values of Redis's settings that choose how much may be lost in a crash. */
const PERSISTENCE: ReadonlyMap<string, RegExp> = new Map([
  ['appendfsync', /^(always|everysec|no)$/i],
  ['save', /^(\d+ \d+( |$))*$/],
]);

/** The configuration of a running node, including changes by `CONFIG SET`. */
export class LiveConfig {
  /** What `CONFIG GET` shows. Always the same object. */
  readonly shown = new Map<string, string>();
  /** Always the same object, without getters, because every command reads it. */
  readonly requestLimits = { ...DEFAULT_REQUEST_LIMITS };
  readonly #log: Log;
  readonly #certificates: Certificates | undefined;
  #current: Config;
  #clients: ClientAddresses = { plain: undefined, tls: undefined };

  constructor(config: Config, log: Log, certificates: Certificates | undefined) {
    this.#current = config;
    this.#log = log;
    this.#certificates = certificates;
    this.requestLimits.maxBulkBytes = config['proto-max-bulk-len'];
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
      if (next.tls !== undefined && Object.hasOwn(next.tls.files, name))
        files[name] = text && next.redisConf ? resolve(next.redisConf.values.get('dir')!, text) : text;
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
    this.requestLimits.maxBulkBytes = next['proto-max-bulk-len'];
    this.#show();
    return undefined;
  }

  #with(config: Config, given: string, text: string): Config | SettingProblem {
    if (text === this.shown.get(given)) return config;
    const ofRedis =
      given === 'client-output-buffer-limit' ? withOutputLimits(config, text) : withServerSetting(config, given, text);
    if (ofRedis !== undefined) return typeof ofRedis === 'string' ? { name: given, reason: ofRedis } : ofRedis;
    if (PERSISTENCE.get(given)?.test(text) && syncsEveryWrite(config)) return config;
    const ofKeyspace = withKeyspaceSetting(config, given, text);
    if (typeof ofKeyspace === 'string') return { name: given, reason: `argument must be ${ofKeyspace}` };
    if (ofKeyspace !== undefined) return ofKeyspace;
    const [name, value] = inOwnTerms(given, text);
    const setting = SETTINGS.get(name);
    // An application that supplies its own log controls the level itself.
    if (!setting?.mutable || (name === 'log-level' && this.#log.setLevel === undefined))
      return { name: given, reason: IMMUTABLE };
    const { data } = configSchema.shape[name as SettingName].safeParse(value);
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

/** Translates Redis's names, units and keywords to those of the schema. */
function inOwnTerms(name: string, text: string): readonly [string, string] {
  const { name: own = name, keywords = {} } = REDIS_NAMES.get(name) ?? {};
  if (name === 'loglevel') return [own, ownKeyword(keywords, text) ?? text];
  if (name === 'shutdown-timeout') return [name, text === '0' ? '10s' : text.replace(/^\d+$/, '$&s')];
  return [own, text.toLowerCase()];
}

/** @returns the changed configuration, or why the value is rejected. */
function withOutputLimits(config: Config, text: string): Config | string {
  const limits = parseOutputLimits(text);
  if (typeof limits === 'string') return limits;
  return {
    ...config,
    outputLimits: { ...(config.outputLimits ?? defaultOutputLimits(config['output-buffer-limit'])), ...limits },
    ...(limits.pubsub && { 'output-buffer-limit': bufferLimitFor(limits.pubsub) }),
  };
}

/** Like `withOutputLimits`; undefined unless this is `coterie server`, and the setting one of its own. */
function withServerSetting(config: Config, name: string, text: string): Config | string | undefined {
  const { redisConf } = config;
  if (redisConf === undefined || !(name === 'dir' || Object.hasOwn(SERVER_SETTINGS, name))) return undefined;
  const value =
    name === 'dir'
      ? directoryAt(resolve(redisConf.values.get('dir')!, text))
      : SERVER_SETTINGS[name as keyof typeof SERVER_SETTINGS].parse(text);
  if (typeof value !== 'string') return value.reason;
  if (name === 'appendonly' && value === 'yes' && config['data-dir'] === undefined)
    return 'this node has no data-dir: restart it with appendonly yes';
  return { ...config, redisConf: { ...redisConf, values: new Map([...redisConf.values, [name, value]]) } };
}

function directoryAt(path: string): string | { readonly reason: string } {
  try {
    return statSync(path).isDirectory() ? path : { reason: 'Not a directory' };
  } catch {
    return { reason: 'No such file or directory' };
  }
}
