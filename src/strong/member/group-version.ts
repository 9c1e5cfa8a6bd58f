import { knownCommand, TABLE } from '../../commands/execution/command-lookup.ts';
import { isKeyword } from '../../commands/syntax/arguments.ts';
import type { Request } from '../../engine-host/strong-request.ts';
import {
  FIRST_VERSION,
  higherVersion,
  type LogVersion,
  NEWEST_VERSION,
  OLDEST_PROPOSED_VERSION,
} from '../../protocol/redis/log-version.ts';
import type { Entry } from '../../raft/entry.ts';
import { READ_INDEX } from '../../search/shard-operations.ts';
import { RESOLVE } from '../machine/blocked-clients/readiness.ts';
import { versionOf } from '../machine/requests/batch.ts';
import { IN_SLOTS } from '../machine/shards/shard-commands.ts';

export interface VersionPorts {
  /** As in `ClusterHost`. */
  clusterVersion(): LogVersion;
}

/**
 * The log version of a group. The leader gives each entry the cluster's version as it appends it, and the other nodes
 * learn the version from committed entries and from its polls. It never decreases.
 */
export class GroupVersion {
  readonly #member: { readonly leads: boolean };
  readonly #ports: VersionPorts;
  #known = OLDEST_PROPOSED_VERSION;

  constructor(member: { readonly leads: boolean }, ports: VersionPorts) {
    this.#member = member;
    this.#ports = ports;
  }

  /** The version that any node may rely on. */
  get known(): LogVersion {
    return this.#known;
  }

  /** Whether the cluster has a higher version than `known`, which the next entry will then have. */
  get canRise(): boolean {
    return this.#known < NEWEST_VERSION && this.#ports.clusterVersion() > this.#known;
  }

  /** Whether this node leads, and its next entry would raise the version. */
  get canRaise(): boolean {
    return this.#member.leads && this.canRise;
  }

  /** The version of the leader's next entry. */
  get next(): LogVersion {
    return this.canRise ? this.#ports.clusterVersion() : this.#known;
  }

  /** An entry of this version is committed, or the leader says so. */
  learn(version: LogVersion): void {
    this.#known = higherVersion(this.#known, version);
  }

  learnFrom(committed: readonly Entry[]): void {
    for (const entry of committed) if (entry.kind === 'command') this.learn(versionOf(entry.data));
  }

  /** The group has been bootstrapped again, and so has none of its former entries. */
  reset(): void {
    this.#known = OLDEST_PROPOSED_VERSION;
  }
}

/** Whether a log entry of this version can carry the request. */
export function fitsVersion(version: LogVersion, request: Request): boolean {
  if (version === NEWEST_VERSION) return true;
  const { commands, caller } = request;
  if (caller?.permissions.split(/[ ()]/).some(rule => namesNewerCommand(version, rule))) return false;
  return commands.every(args => logVersionOf(args) <= version);
}

/** The first log version that can carry the call. */
export function logVersionOf(args: readonly Buffer[]): number {
  if (isKeyword(args[0]!, RESOLVE)) return logVersionOf(args.slice(1));
  if (isKeyword(args[0]!, IN_SLOTS)) return logVersionOf(args.slice(2));
  if (isKeyword(args[0]!, READ_INDEX)) return logVersionOf(args.slice(1));
  return knownCommand(args)?.definition.logVersion ?? FIRST_VERSION;
}

/** A replica that cannot parse an ACL rule denies everything, and so would diverge from the others. */
function namesNewerCommand(version: LogVersion, rule: string): boolean {
  if (!/^[+-]/.test(rule)) return false;
  const name = rule.slice(1);
  return [name, name.split('|')[0]!].some(
    each => TABLE.lookupFullName(Buffer.from(each, 'latin1'))?.existsIn(version) === false,
  );
}
