import { isKeyword, keywordIn } from '../../../commands/core/arguments.ts';
import { knownCommand, TABLE } from '../../../commands/execution/command-lookup.ts';
import { isModuleCategory } from '../../../commands/server/command-details.ts';
import type { NodeName } from '../../../lib/ports/outbox.ts';
import {
  commonVersion,
  FIRST_VERSION,
  higherVersion,
  type LogVersion,
  NEWEST_VERSION,
  OLDEST_PROPOSED_VERSION,
  SINCE,
} from '../../../protocol/redis/log-version.ts';
import type { Entry } from '../../../raft/entry.ts';
import { READ_INDEX, SHARD_OPERATIONS } from '../../../search/shard-operations.ts';
import { isRun, type Request } from '../../strong-request.ts';
import { RESOLVE } from '../blocked-clients/readiness.ts';
import { versionOf } from '../requests/batch.ts';
import { LOAD_KEYS } from '../requests/internal-request.ts';
import { isScriptRun } from '../requests/script-run.ts';
import { CHECK_STREAM, DELIVER_EVENTS, IN_SLOTS } from '../shards/shard-commands.ts';

interface NegotiatingMember {
  readonly leads: boolean;
  readonly raft: { readonly term: number } | undefined;
}

export interface VersionPorts {
  /** The nodes in the group, as far as this node knows, even if it is not one of them. */
  members(): readonly NodeName[];
  /** The highest log version that the node is known to support. */
  versionOf(node: NodeName): LogVersion;
  /** The highest log version that all nodes of the cluster count as supporting, even those outside of the group. */
  clusterVersion(): LogVersion;
}

/**
 * Chooses the version of new log entries: the highest one that all members support.
 *
 * Only the leader knows the members for certain: another node may have been down while an older node was added. So the
 * leader raises an entry's version as it appends it, and the other nodes learn the version from committed entries. Every
 * later leader has those entries, and adds no member that cannot apply them.
 */
export class VersionNegotiation {
  readonly #member: NegotiatingMember;
  readonly #ports: VersionPorts;
  #known = OLDEST_PROPOSED_VERSION;
  /** The highest version that this node has given to an entry as the leader of a term. */
  #appended = { term: 0, version: OLDEST_PROPOSED_VERSION };

  constructor(member: NegotiatingMember, ports: VersionPorts) {
    this.#member = member;
    this.#ports = ports;
  }

  #ofMembers(): LogVersion {
    const ofGroup = commonVersion(this.#ports.members().map(node => this.#ports.versionOf(node)));
    // Other nodes read the keys too, when they save a file or receive slots, and must know their types.
    return commonVersion([ofGroup, this.#ports.clusterVersion()]);
  }

  /** The version that any node may rely on. It does not decrease while a member is unreachable. */
  get known(): LogVersion {
    return this.#known;
  }

  /** Whether all members support a higher version than `known`, which the next entry will then have. */
  get canRise(): boolean {
    return this.known < NEWEST_VERSION && this.#ofMembers() > this.known;
  }

  /** Whether this node leads, and its next entry would raise the version. */
  get canRaise(): boolean {
    return this.#member.leads && this.canRise;
  }

  /** On the leader: whether the node supports the versions of all entries in the log. */
  canAdd(node: NodeName): boolean {
    return this.#ports.versionOf(node) >= this.ofLeader();
  }

  /** Records that all members support this version: an entry of it is committed, or the leader says so. */
  learn(version: LogVersion): void {
    this.#known = higherVersion(this.#known, version);
  }

  learnFrom(committed: readonly Entry[]): void {
    for (const entry of committed) if (entry.kind === 'command') this.learn(versionOf(entry.data));
  }

  /** The version to announce to another node, which would ignore one that it does not know. */
  announcedTo(node: NodeName): LogVersion {
    return commonVersion([this.known, this.#ports.versionOf(node)]);
  }

  /** The version of the leader's next entry, which a new member must support. */
  ofLeader(): LogVersion {
    if (this.#known === NEWEST_VERSION) return NEWEST_VERSION;
    const least =
      this.#appended.term === this.#member.raft?.term ? higherVersion(this.known, this.#appended.version) : this.known;
    return higherVersion(least, this.#ofMembers());
  }

  /** Like `ofLeader`, for an entry that is being appended. */
  append(): LogVersion {
    const version = this.ofLeader();
    if (version > this.#known) this.#appended = { term: this.#member.raft!.term, version };
    return version;
  }

  /** The group has been bootstrapped again, perhaps by an older node. */
  reset(): void {
    this.#known = OLDEST_PROPOSED_VERSION;
    this.#appended = { term: 0, version: OLDEST_PROPOSED_VERSION };
  }
}

/** Whether a log entry of this version can carry the request. */
export function fitsVersion(version: LogVersion, request: Request): boolean {
  if (version === NEWEST_VERSION) return true;
  const { commands, caller } = request;
  if (isRun(request) && version < (isScriptRun(request) ? SINCE.scriptRuns : SINCE.runs)) return false;
  if (caller?.shards !== undefined && version < SINCE.clusterView) return false;
  if (caller?.permissions.split(/[ ()]/).some(rule => namesNewerCommand(version, rule))) return false;
  return commands.every(args => logVersionOf(args) <= version);
}

/** The first log version that can carry the call. */
export function logVersionOf(args: readonly Buffer[]): number {
  if (isKeyword(args[0]!, RESOLVE)) return logVersionOf(args.slice(1));
  if (isKeyword(args[0]!, IN_SLOTS)) return logVersionOf(args.slice(2));
  if (isKeyword(args[0]!, LOAD_KEYS)) return SINCE.loadKeys;
  if (isKeyword(args[0]!, DELIVER_EVENTS)) return SINCE.changeFeeds;
  if (isKeyword(args[0]!, CHECK_STREAM)) return SINCE.feedUpdates;
  if (isKeyword(args[0]!, READ_INDEX)) return logVersionOf(args.slice(1));
  if (keywordIn(args[0]!, SHARD_OPERATIONS) !== undefined) return SINCE.modules;
  return knownCommand(args)?.logVersionOf(args) ?? FIRST_VERSION;
}

/** A replica that cannot parse an ACL rule denies everything, and so would diverge from the others. */
function namesNewerCommand(version: LogVersion, rule: string): boolean {
  if (!/^[+-]/.test(rule)) return false;
  const name = rule.slice(1);
  // Version 4 ignores the rules for those of Redis's subcommands that it lacks, and no replica runs any of these.
  if (name.startsWith('cluster|')) return false;
  if (isModuleCategory(name)) return version < SINCE.modules;
  return [name, name.split('|')[0]!].some(
    each => TABLE.lookupFullName(Buffer.from(each, 'latin1'))?.existsIn(version) === false,
  );
}
