import type { Caller } from '../commands/core/caller.ts';
import type { RegisteredCommand } from '../commands/core/registered-command.ts';
import { TABLE } from '../commands/execution/command-lookup.ts';
import { type Denial, textOf } from '../commands/permissions/denial.ts';
import type { Permissions } from '../commands/permissions/permissions.ts';
import { withoutMark } from '../commands/permissions/search-categories.ts';
import { UserRules } from '../commands/permissions/user-rules.ts';
import type { AclLogEvent } from '../commands/permissions/users.ts';
import { CommandRenames } from '../commands/syntax/command-renames.ts';
import { SINCE } from '../protocol/redis/log-version.ts';

/** Parsing ACL rules takes far longer than most commands, so this many results are cached. */
const MAX_CACHED = 256;

/**
 * The ACL permissions of the current request's client. They travel with the request, because nodes learn of ACL changes
 * at different times, and all replicas must deny the same commands.
 */
export class CallerPermissions {
  readonly #selectedDb: () => number;
  readonly #refused: (refusal: AclLogEvent) => void;
  readonly #logVersion: () => number;
  readonly #byText = new Map<string, Permissions>();
  #caller: Caller | undefined;
  /** Those of the last caller that had any. */
  #renames: CommandRenames | undefined;

  constructor(selectedDb: () => number, refused: (refusal: AclLogEvent) => void, logVersion: () => number) {
    this.#selectedDb = selectedDb;
    this.#logVersion = logVersion;
    this.#refused = refused;
  }

  /** Call this before each request. */
  begin(caller: Caller | undefined): void {
    this.#caller = caller;
  }

  /** Applies the `rename-command` directives of the client's node; see `CommandRenames.translate`. */
  translate(args: readonly Buffer[]): readonly Buffer[] | undefined {
    const text = this.#caller?.renames;
    if (text === undefined) return args;
    if (this.#renames?.text !== text) this.#renames = CommandRenames.parse(text);
    return this.#renames.translate(args);
  }

  allow(command: RegisteredCommand, args: readonly Buffer[]): boolean {
    return this.#denialOf(command, args) === undefined;
  }

  get caller(): Caller | undefined {
    return this.#caller;
  }

  /** @returns the error if the client may not run the command. */
  check(command: RegisteredCommand, args: readonly Buffer[], context: 'multi' | 'lua'): string | undefined {
    const denial = this.#denialOf(command, args);
    if (denial === undefined) return undefined;
    const { clientId, user } = this.#caller!;
    const clientInfo = `id=${clientId} db=${this.#selectedDb()} user=${user}`;
    this.#refused({ reason: denial.reason, context, object: denial.object, username: user, clientInfo });
    if (context === 'multi') return textOf(denial, 'exec', user);
    return textOf(denial, this.#logVersion() >= SINCE.redis72 ? 'script' : 'script of 7.0', user);
  }

  #denialOf(command: RegisteredCommand, args: readonly Buffer[]): Denial | undefined {
    const caller = this.#caller;
    if (caller === undefined) return undefined;
    // Earlier log versions do not check the DB option of COPY: the command itself rejects every other database.
    const checked = command.fullName === 'copy' && this.#logVersion() < SINCE.databases ? args.slice(0, 3) : args;
    return this.of(caller).denialOf(command, checked, this.#selectedDb());
  }

  of(caller: Caller): Permissions {
    const text = this.#logVersion() >= SINCE.searchCategories ? caller.permissions : withoutMark(caller.permissions);
    let permissions = this.#byText.get(text);
    if (permissions === undefined) {
      if (this.#byText.size === MAX_CACHED) this.#byText.clear();
      permissions = UserRules.read(text, TABLE).permissions;
      this.#byText.set(text, permissions);
    }
    return permissions;
  }
}
