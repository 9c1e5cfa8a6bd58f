import { DEFAULT_USER, type Users } from '../../commands/permissions/users.ts';

/** An authenticated user of the HTTP port. */
export interface HttpUser {
  /** In latin1. */
  readonly name: string;
  /** False if the user needs no password. */
  readonly hasLoggedIn: boolean;
  /** Whether the user may run this command in this database, or in any if that is undefined. */
  may(args: readonly Buffer[], db?: number): boolean;
  /** Whether this command, such as `SLOWLOG GET`, may show the user client activity in this database. */
  mayObserve(args: readonly Buffer[], db: number): boolean;
}

export interface Credentials {
  /** In latin1. Empty for the default user. */
  readonly user: string;
  readonly password: Buffer;
}

/** Authenticates HTTP requests against the same ACL users as the client port. */
export class HttpAuthenticator {
  readonly #users: Users;

  constructor(users: Users) {
    this.#users = users;
  }

  /** Undefined if the credentials are wrong, or required and missing. @param address `host:port`, for `ACL LOG`. */
  authenticate(login: Credentials | undefined, address: string): HttpUser | undefined {
    const users = this.#users;
    const username = login?.user || DEFAULT_USER;
    const rules = users.logIn(username, login?.password ?? Buffer.alloc(0))?.user.rules;
    if (rules === undefined) {
      const denial = { reason: 'auth', context: 'http', object: 'auth', clientInfo: `addr=${address}` } as const;
      if (login !== undefined) users.log.add({ ...denial, username: username.slice(0, MAX_LOGGED_LENGTH) });
      return undefined;
    }
    return {
      name: username,
      hasLoggedIn: rules.needsPassword,
      may: (args, db) => rules.permissions.denialOf(users.table.lookupCall(args)!, args, db) === undefined,
      mayObserve: (args, db) => rules.permissions.mayObserve(db, users.table.lookupCall(args)!, args),
    };
  }
}

const MAX_LOGGED_LENGTH = 256;
