import { knownCommand, TABLE } from '../../../data/command-lookup.ts';
import {
  DATABASES_VERSION,
  EVICTION_VERSION,
  FIRST_VERSION,
  higherVersion,
  LIMITS_VERSION,
  type LogVersion,
  NEWEST_VERSION,
} from '../../../data/log-version.ts';
import type { BusFeature } from '../../../ports/outbox.ts';
import type { Request } from '../../strong-request.ts';

/** A 0.3.0 leader appends a forwarded entry unchanged, so followers must choose up to this version themselves. */
const HIGHEST_OWN_CHOICE: LogVersion = 2;

/**
 * Chooses the version of new log entries: the highest one that all members support.
 *
 * Only the leader knows the members for certain: another node may have been down while an older node was added. So from
 * version 3 on, the leader raises an entry's version as it appends it, and the other nodes learn the version from
 * committed entries. Every later leader has those entries, and adds no member that cannot apply them.
 */
export class VersionNegotiation {
  readonly #ofMembers: () => LogVersion;
  #known = FIRST_VERSION;
  /** The highest version that this node has given to an entry as the leader of a term. */
  #appended = { term: 0, version: FIRST_VERSION };

  /** @param ofMembers the highest version that all known members support; the first one if any was never connected. */
  constructor(ofMembers: () => LogVersion) {
    this.#ofMembers = ofMembers;
  }

  /** The version that any node may rely on. It does not decrease while a member is unreachable. */
  get known(): LogVersion {
    if (this.#known < HIGHEST_OWN_CHOICE && this.#ofMembers() >= HIGHEST_OWN_CHOICE) this.#known = HIGHEST_OWN_CHOICE;
    return this.#known;
  }

  /** Whether all members support a higher version than `known`, which the next entry will then have. */
  get canRise(): boolean {
    return this.#ofMembers() > this.known;
  }

  /** Whether all members support this version now, although no entry may have it yet. */
  canReach(version: LogVersion): boolean {
    return this.#ofMembers() >= version;
  }

  /** Records that all members support this version: an entry of it is committed, or the leader says so. */
  learn(version: LogVersion): void {
    this.#known = higherVersion(this.#known, version);
  }

  /** The version of the leader's next entry, which a new member must support. */
  ofLeader(term: number): LogVersion {
    if (this.#known === NEWEST_VERSION) return NEWEST_VERSION;
    const least = this.#appended.term === term ? higherVersion(this.known, this.#appended.version) : this.known;
    return higherVersion(least, this.#ofMembers());
  }

  /** Like `ofLeader`, for an entry that is being appended. */
  append(term: number): LogVersion {
    const version = this.ofLeader(term);
    if (version > this.#known) this.#appended = { term, version };
    return version;
  }

  /** The group has been bootstrapped again, perhaps by an older node. */
  reset(): void {
    this.#known = FIRST_VERSION;
    this.#appended = { term: 0, version: FIRST_VERSION };
  }
}

/** The highest version that a peer supports, given the features in its bus handshake. */
export function versionByFeatures(supports: (feature: BusFeature) => boolean): LogVersion {
  if (!supports('commands-2')) return 1;
  if (!supports('commands-3')) return 2;
  if (!supports('commands-4')) return 3;
  return supports('commands-5') ? 5 : 4;
}

/** An ACL rule for a command that 0.3.0 lacks. A 0.3.0 voter would deny such a user everything, and diverge. */
const NEW_ACL_RULE =
  /[ (][+-](?:hp?(?:expire(?:at|time)?|ttl)|hpersist|h[gs]etex|hgetdel|move|swapdb|waitaof|module|memory\|stats|cluster\|myshardid|coterie\|deliffailed)\b/;

/** Whether a log entry of this version can carry the request. */
export function fitsVersion(
  version: LogVersion,
  { commands, caller, selection, watched, ttlMs, scriptSteps }: Request,
): boolean {
  if (version === NEWEST_VERSION) return true;
  if ((scriptSteps !== undefined || caller?.renames !== undefined) && version < LIMITS_VERSION) return false;
  if (ttlMs !== undefined && version < EVICTION_VERSION) return false;
  if (version < DATABASES_VERSION && [selection, ...(watched ?? [])].some(each => each?.dbIndex)) return false;
  if (caller !== undefined && version === FIRST_VERSION) return false;
  if (caller !== undefined && version < DATABASES_VERSION && NEW_ACL_RULE.test(caller.permissions)) return false;
  if (caller?.permissions.split(/[ ()]/).some(rule => namesNewerCommand(version, rule))) return false;
  return commands.every(args => {
    const command = knownCommand(args);
    if (command === undefined) return true;
    const { logVersion = FIRST_VERSION, formerly } = command.definition;
    return logVersion <= version && (formerly === undefined || command.acceptsArgumentCountIn(version, args.length));
  });
}

/** A replica that cannot parse an ACL rule denies everything, and so would diverge from the others. */
function namesNewerCommand(version: LogVersion, rule: string): boolean {
  if (!/^[+-]/.test(rule)) return false;
  const name = rule.slice(1);
  return [name, name.split('|')[0]!].some(
    each => TABLE.lookupFullName(Buffer.from(each, 'latin1'))?.existsIn(version) === false,
  );
}
