import { type NumberRange, REDIS_TUNING, RUNTIME_NUMBERS } from '../../protocol/redis/tuning-settings.ts';
import type { ClientsPort } from '../ports/clients.ts';
import type { ScriptsPort } from '../ports/keyspaces.ts';
import type { SettingsPort } from '../ports/settings.ts';
import type { StatsPort } from '../ports/stats.ts';

export type ConfigPorts = ClientsPort & ScriptsPort & SettingsPort & StatsPort;

/** How to access a setting of `RUNTIME_NUMBERS`. A change applies to one node until it restarts. */
interface Accessor {
  get(server: ConfigPorts): number;
  set(server: ConfigPorts, value: number): void;
}

/** A setting that is backed by a field of a server component. */
function field<Name extends string>(partOf: (server: ConfigPorts) => Record<Name, number>, name: Name): Accessor {
  return {
    get: server => partOf(server)[name],
    set(server, value) {
      partOf(server)[name] = value;
    },
  };
}

const BUSY_THRESHOLD: Accessor = {
  get: ({ longScripts }) => longScripts.busyAfterMs,
  set({ longScripts }, value) {
    longScripts.busyAfterMs = value;
    longScripts.refusesCommands = value > 0;
  },
};

const ACCESSORS: Readonly<Record<keyof typeof RUNTIME_NUMBERS, Accessor>> = {
  'slowlog-log-slower-than': field(server => server.slowCommands, 'slowerThanMicros'),
  'slowlog-max-len': field(server => server.slowCommands, 'maxLength'),
  'latency-monitor-threshold': field(server => server.spikes, 'thresholdMs'),
  'acllog-max-len': field(server => server.users.log, 'maxLength'),
  'tracking-table-max-keys': field(server => server.tracking, 'maxKeys'),
  'busy-reply-threshold': BUSY_THRESHOLD,
  'lua-time-limit': BUSY_THRESHOLD,
};

export const NUMBER_SETTINGS: ReadonlyMap<string, Accessor & NumberRange> = new Map(
  Object.entries(RUNTIME_NUMBERS).map(([name, range]) => [
    name,
    { ...range, ...ACCESSORS[name as keyof typeof ACCESSORS] },
  ]),
);

/** Sets a validated value of `RUNTIME_NUMBERS` or `REDIS_TUNING`. */
export function setTunable(server: ConfigPorts, name: string, value: string): void {
  const setting = NUMBER_SETTINGS.get(name);
  if (setting === undefined) server.tuning.set(name, value);
  else setting.set(server, Number(value));
}

/** The value of a setting of `REDIS_TUNING`. */
export function tuningOf(server: SettingsPort, name: string): string {
  return server.tuning.get(name) ?? REDIS_TUNING.get(name)!.standard;
}

/** All settings, as `CONFIG GET` shows them. */
export function settingsOf(server: ConfigPorts): ReadonlyMap<string, string> {
  const numbers = Array.from(NUMBER_SETTINGS, ([name, { get }]) => [name, String(get(server))] as const);
  const tuning = Array.from(REDIS_TUNING, ([name, { standard }]) => [name, standard] as const);
  return new Map([...server.settings(), ...numbers, ...tuning, ...server.tuning]);
}
