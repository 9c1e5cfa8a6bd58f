import { createCommandTable } from '../../src/commands/all-commands.ts';
import { keyspaceOf } from '../../src/commands/connection/keyspace-of-connection.ts';
import type { CommandContext, KeyspaceAccess } from '../../src/commands/core/context.ts';
import { queueCommand, rejectCommand } from '../../src/commands/transactions/multi-exec.ts';
import { SessionSubscriptions } from '../../src/node/connection/session-subscriptions.ts';
import { ReplyWriter } from '../../src/protocol/resp/reply-writer.ts';
import { FakeConnection } from './fake-connection.ts';
import { FakeServer } from './fake-server.ts';
import { MemoryKeys } from './memory-keys.ts';

const TABLE = createCommandTable();

/** An argument as latin1 text, so that it can contain any byte. */
export type Argument = string | Buffer;

/** A client with its keys in memory, without a node or a socket. */
export class FakeSession implements CommandContext {
  args: readonly Buffer[] = [];
  readonly reply = new ReplyWriter();
  readonly server = new FakeServer();
  readonly connection = new FakeConnection(this.server.users.default);
  readonly isInExec = false;
  readonly keys: MemoryKeys;
  readonly strong = undefined;
  readonly subscriptions: SessionSubscriptions;
  readonly #later: ((reply: ReplyWriter) => void)[] = [];

  /**
   * @param deferred whether replies to commands with keys are written only by `settle`, after the command has returned.
   */
  constructor(deferred = false) {
    this.keys = new MemoryKeys(
      write => {
        if (deferred) this.#later.push(write);
        else write(this.reply);
      },
      () => this.server.wallMs(),
    );
    this.server.liveKeys = () => this.keys.live;
    this.server.flushed = () => void this.keys.held.clear();
    const { connection, reply } = this;
    const replies = {
      ready: reply,
      current: reply,
      get protocol() {
        return connection.protocol;
      },
    };
    this.subscriptions = new SessionSubscriptions(
      this.server.channels,
      replies,
      { countMessage: () => {} },
      () => {},
      () => connection.user.rules.permissions,
    );
    connection.subscriptions = this.subscriptions;
    this.connection.onProtocol = protocol => {
      this.reply.protocol = protocol;
    };
    this.server.opened = [this.connection];
    this.server.defer = () => fill => this.#later.push(fill);
  }

  get keyspace(): KeyspaceAccess {
    return keyspaceOf(this.server, this.connection);
  }

  /** Runs a command and returns its reply as latin1. */
  run(...args: readonly Argument[]): string {
    this.start(...args);
    return this.settle();
  }

  exists(key: Buffer, done: (result: boolean) => void): void {
    done(this.keys.live.some(each => key.equals(each)));
  }

  unwatch(): boolean {
    return false;
  }

  runQueued(commands: readonly (readonly Buffer[])[]): void {
    this.reply.array(commands.length);
    for (const args of commands) {
      this.args = args;
      this.#dispatch();
    }
  }

  runSplit(): void {
    throw new Error('this session has no strong keyspace');
  }

  /** Runs a command without completing deferred replies. */
  start(...args: readonly Argument[]): void {
    this.args = args.map(argument => (typeof argument === 'string' ? Buffer.from(argument, 'latin1') : argument));
    this.#dispatch();
  }

  #dispatch(): void {
    const command = TABLE.lookupCall(this.args);
    const error = TABLE.errorOf(command, this);
    if (error !== undefined) return rejectCommand(this, command, error);
    if (this.connection.transaction !== undefined && queueCommand(this, command!)) return;
    if (command!.isOnFields) this.keys.call(this.args);
    else command!.run(this);
  }

  /** Completes deferred replies and returns all replies since the last call. */
  settle(): string {
    this.args = [];
    for (const write of this.#later.splice(0)) write(this.reply);
    this.subscriptions.send(Number.POSITIVE_INFINITY);
    return Buffer.concat(this.reply.takeSegments()).toString('latin1');
  }
}

/** A session that speaks RESP3. */
export function resp3Session(): FakeSession {
  const session = new FakeSession();
  session.connection.protocol = 3;
  return session;
}
