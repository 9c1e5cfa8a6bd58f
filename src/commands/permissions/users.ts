import type { CommandCatalog } from '../syntax/description.ts';
import type { DenialContext, DenialReason } from './denial.ts';
import { hasWhitespace } from './rule-error.ts';
import type { UserRules } from './user-rules.ts';

/** The user of an unauthenticated connection, and of `AUTH` with only a password. */
export const DEFAULT_USER = 'default';

const MAX_NAME_BYTES = 256;

/** Validates a username. @returns the error, or undefined. */
export function usernameError(name: string): string | undefined {
  if (hasWhitespace(name)) return "Usernames can't contain spaces or null characters";
  return name === '' || name.length > MAX_NAME_BYTES ? `A username has 1 to ${MAX_NAME_BYTES} bytes` : undefined;
}

/** The object lives as long as the user, so rule changes apply to open connections at once. */
export interface User {
  /** In latin1. */
  readonly name: string;
  readonly rules: UserRules;
}

/** The result of a successful authentication. */
export interface Login {
  readonly user: User;
  /** SHA-256 hashes of the password that the client presented. */
  readonly hashes: readonly string[];
  /** Monotonic time. */
  readonly atMs: number;
}

/** An `ACL LOG` entry. Strings are in latin1. */
export interface AclLogEvent {
  readonly reason: DenialReason | 'auth';
  readonly context: DenialContext;
  readonly object: string;
  readonly username: string;
  /** The client's `CLIENT LIST` line, as far as it is known. */
  readonly clientInfo: string;
}

export interface AclLogEntry extends AclLogEvent {
  /** The number of identical denials, each within a minute of the previous one. */
  readonly count: number;
  /** Monotonic time of the latest occurrence. */
  readonly atMs: number;
  /** Counts the entries since the node started, from 0. */
  readonly id: number;
  /** Unix milliseconds of the first and the latest occurrence. */
  readonly createdWallMs: number;
  readonly updatedWallMs: number;
}

/** This node's `ACL LOG`. */
export interface DenialLog {
  maxLength: number;
  /** Newest first. */
  readonly entries: readonly AclLogEntry[];
  add(refusal: AclLogEvent): void;
  clear(): void;
}

/** The cluster's ACL users, as known to this node. Each `done` is called once, with an error reply on failure. */
export interface Users {
  /** The commands that rules can name. */
  readonly table: CommandCatalog;
  readonly log: DenialLog;
  get(name: string): User | undefined;
  /** Sorted by name. */
  all(): readonly User[];
  /** Returns undefined if the user is unknown or disabled, or the password is wrong. */
  logIn(name: string, password: Buffer): Login | undefined;
  /** Returns an error reply if `change` would reject these changes now. */
  changeError(changes: ReadonlyMap<string, UserRules | undefined>): string | undefined;
  /** Sets these users on all nodes. Undefined rules delete a user. */
  change(users: ReadonlyMap<string, UserRules | undefined>, done: (error?: string) => void): void;
  /** Makes all nodes reload their `aclfile` and discard runtime changes. */
  load(done: (error?: string) => void): void;
  /** Makes all nodes write their users to their `aclfile`. */
  save(done: (error?: string) => void): void;
  /** Runs this node's part of `load` or `save`. @returns the response to the `aclfile` query. */
  useFile(action: 'check' | 'save'): string;
}
