import { assert } from '../../lib/assert.ts';

/**
 * The version of the command semantics. All replicas must apply an entry identically, so any change to the effect or
 * reply of a command or script needs a new version. That includes Lua's libraries and its step counts. Each log entry
 * carries its version, and replicas keep the old semantics for old entries.
 *
 * | version | introduced by |
 * | ---: | --- |
 * | 1 | 0.2.0 |
 * | 2 | 0.3.0 |
 * | 3 | 0.4.0 |
 * | 4 | 0.5.0 |
 * | 5 | 0.6.0 |
 * | 6 | 0.7.0 |
 */
export type LogVersion = 1 | 2 | 3 | 4 | 5 | 6;

export const FIRST_VERSION: LogVersion = 1;
export const NEWEST_VERSION: LogVersion = 6;

/**
 * The version that is assumed of a member until there has been a link to it. It may run 0.5.0: this release refuses
 * such a peer, but a leader on 0.6.0 would send it this node's entries. Earlier versions are only replayed.
 */
export const OLDEST_PROPOSED_VERSION: LogVersion = 4;

/** The first version in which a keyspace can have several databases. */
export const DATABASES_VERSION: LogVersion = 3;

/** The first version in which memory is checked once per request, and with the current limits of scripts and entries. */
export const LIMITS_VERSION: LogVersion = 4;

/** The first version with databases above 15. */
export const HIGH_DATABASES_VERSION: LogVersion = 4;

/** The first version in which a long script proceeds by grants in the log, and so can be killed. */
export const GRANTS_VERSION: LogVersion = 5;

/** The first version in which a request can be a run of several commands. */
export const RUNS_VERSION: LogVersion = 5;
/** The first version in which a short script is not charged by its steps, and so can be compiled. */
export const SHORT_SCRIPTS_VERSION: LogVersion = 5;

/** The first version with `Caller.shards`. */
export const MASTERS_VERSION: LogVersion = 5;

/** The first version whose entries carry `ExecutionContext.workingLimits`. */
export const WORKING_LIMITS_VERSION: LogVersion = 6;

/** The first version with the internal command `load-keys`. */
export const LOAD_VERSION: LogVersion = 6;

/** Validates the version of a committed entry or a snapshot. A replica can neither apply nor skip a newer one. */
export function knownVersion(version: number): LogVersion {
  assert(
    version >= FIRST_VERSION && version <= NEWEST_VERSION,
    `Cannot run a log entry of version ${version}: this program knows ${NEWEST_VERSION}. Start a later version of it`,
  );
  return version as LogVersion;
}

export function higherVersion(a: LogVersion, b: LogVersion): LogVersion {
  return Math.max(a, b) as LogVersion;
}

/** The lowest of the versions, which all nodes support. */
export function commonVersion(versions: readonly LogVersion[]): LogVersion {
  return versions.length === 0 ? OLDEST_PROPOSED_VERSION : (Math.min(...versions) as LogVersion);
}
