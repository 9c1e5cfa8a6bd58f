import type { Server } from '../../commands/server.ts';

/** A user at the HTTP port. */
export interface Visitor {
  /** False if the visitor is the default user, and that has no password. */
  readonly hasLoggedIn: boolean;
  /** Whether the user may run this command in this database, or in any if that is undefined. */
  may(args: readonly Buffer[], db?: number): boolean;
}

export interface Login {
  /** In latin1. Empty for the default user. */
  readonly user: string;
  readonly password: Buffer;
}

/** Lets in the users of the HTTP port. They are those of the port for clients. */
export class Visitors {
  readonly #server: Server;

  constructor(server: Server) {
    this.#server = server;
  }

  /** Undefined if the login is wrong, or is missing and needed. @param _address `host:port`, for `ACL LOG`. */
  admit(login: Login | undefined, _address: string): Visitor | undefined {
    const answer = this.#server.checkPassword(login?.user || 'default', login?.password ?? Buffer.alloc(0));
    return answer === 'wrong' ? undefined : { hasLoggedIn: answer === 'ok', may: () => true };
  }
}
