/** Why a command is denied. If selectors give different reasons, the one that is last in this list is reported. */
export const DENIAL_REASONS = ['db', 'command', 'key', 'channel'] as const;

export type DenialReason = (typeof DENIAL_REASONS)[number];

export interface Denial {
  readonly reason: DenialReason;
  /** The database number, or the name of the command, key or channel. In latin1, truncated if long. */
  readonly object: string;
  /** The argument index of the key or channel; otherwise 0. */
  readonly index: number;
  /** The `SORT` option (`BY` or `GET`) that reads keys by pattern. */
  readonly option?: string;
}

const MAX_OBJECT_BYTES = 128;

export function denialAt(reason: 'key' | 'channel', args: readonly Buffer[], index: number): Denial {
  return { reason, object: args[index]!.toString('latin1', 0, MAX_OBJECT_BYTES), index };
}

/** The `context` field of `ACL LOG`. */
export type DenialContext = 'toplevel' | 'multi' | 'lua' | 'http';

/** When permissions are checked. `exec` rechecks a command that was allowed when it was queued. */
type CheckPhase = 'call' | 'exec' | 'script' | 'script of 7.0' | 'dryrun';

const CHANGED =
  'NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This command is no longer allowed for the following reason: no permission to';

type Texts = Readonly<Record<DenialReason, (object: string, user: string) => string>>;

/** The texts of Redis 7.2, plus texts for database permissions, which it lacks. */
const VERBOSE: Texts = {
  db: (db, user) => `User ${user} has no permissions to access database ${db}`,
  command: (name, user) => `User ${user} has no permissions to run the '${name}' command`,
  key: (key, user) => `User ${user} has no permissions to access the '${key}' key`,
  channel: (channel, user) => `User ${user} has no permissions to access the '${channel}' channel`,
};

const BRIEF: Texts = {
  ...VERBOSE,
  key: () => 'No permissions to access a key',
  channel: () => 'No permissions to access a channel',
};

const IN_EXEC: Texts = {
  db: db => `access database ${db}`,
  command: () => 'execute the command or subcommand',
  key: () => 'touch the specified keys',
  channel: () => 'access one of the channels used as arguments',
};

const IN_SCRIPT_OF_7_0: Texts = {
  db: db => `access database ${db}`,
  command: () => 'run this command or subcommand',
  key: () => 'access at least one of the keys mentioned in the command arguments',
  channel: () => 'publish to the channel mentioned in the command',
};

const TEXTS: Readonly<Record<CheckPhase, readonly [prefix: string, Texts]>> = {
  call: ['NOPERM ', BRIEF],
  exec: [`${CHANGED} `, IN_EXEC],
  script: ['ERR ACL failure in script: ', BRIEF],
  'script of 7.0': ["ERR The user executing the script can't ", IN_SCRIPT_OF_7_0],
  dryrun: ['', VERBOSE],
};

/** The error reply for a denial, in latin1. */
export function textOf({ reason, object, option }: Denial, phase: CheckPhase, user: string): string {
  if (option !== undefined && phase !== 'dryrun')
    return `ERR ${option} option of SORT denied due to insufficient ACL permissions.`;
  const [prefix, texts] = TEXTS[phase];
  return prefix + texts[reason](object, user);
}
