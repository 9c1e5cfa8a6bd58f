import type { Cluster } from './cluster.ts';
import type { Connection } from './connection.ts';
import { type Args, type Reply, shown, shownCommand } from './resp.ts';
import type { Watchdog } from './watchdog.ts';

/** Prefix of keys that are not replayed on Redis, because the order of their commands is unknown. */
export const SHARED = 'shared:';

const HISTORY_LENGTH = 25;

/** What the workloads, faults and checks of a round have in common. */
export interface Stage {
  readonly cluster: Cluster;
  readonly watchdog: Watchdog;
  readonly tally: Tally;
  /** Whether the strong keyspace gets shards, so that the keys of a command or script need one hash tag. */
  readonly isSharded?: boolean;
  /** Keys that may differ from Redis's, because a write had an unknown outcome. Their replicas must still agree. */
  readonly uncertainKeys: Set<string>;
  /** The last commands on each key, for reports. */
  readonly histories: Map<string, string[]>;
  /** Incremented before and after each fault that may lose a request or a reply: it is odd while one lasts. */
  disturbances: number;
  connectToRedis(db: number): Connection;
  /** Adds a line to the round's timeline. */
  log(event: string): void;
}

/** Counts what a round has done. */
export class Tally extends Map<string, number> {
  add(name: string, count = 1): void {
    this.set(name, (this.get(name) ?? 0) + count);
  }
}

/** Adds a command to the histories of its keys. */
export function remember({ histories }: Stage, keys: readonly string[], peer: string, args: Args, reply: Reply): void {
  const line = `${new Date().toISOString().slice(11, 23)} ${peer} ${shownCommand(args)} → ${shown(reply, 70)}`;
  for (const key of new Set(keys)) {
    const history = histories.get(key) ?? [];
    if (history.push(line) > HISTORY_LENGTH) history.shift();
    histories.set(key, history);
  }
}

export function historyOf({ histories }: Stage, keys: readonly string[]): string {
  return [...new Set(keys)]
    .slice(0, 4)
    .map(key => `\nThe last commands on ${key.slice(0, 60)}:\n  ${(histories.get(key) ?? []).join('\n  ')}`)
    .join('');
}

/** A part of a key's name, which becomes its hash tag if the round needs one. */
export function tagged({ isSharded }: Stage, name: string): string {
  return isSharded ? `{${name}}` : name;
}
