import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { Monitoring } from '../../commands/ports/clients.ts';
import type { Connection } from '../../commands/ports/connection.ts';
import { redact } from '../../commands/syntax/redaction.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { Push } from '../pubsub/subscriber.ts';
import { Feed, type FeedPorts, type FeedSession } from './feed.ts';

/** `MONITOR`: streams the commands of all nodes' clients to this node's monitors. */
export class Monitors implements Monitoring {
  /** Whether any node has a monitor. Check this before doing expensive work. */
  isOn = false;
  readonly feed: Feed;
  readonly #clock: Clock;
  readonly #sessions: ReadonlyMap<number, FeedSession>;
  readonly #monitors = new Set<FeedSession>();

  constructor(ports: FeedPorts, sessions: ReadonlyMap<number, FeedSession>) {
    this.#clock = ports.clock;
    this.#sessions = sessions;
    this.feed = new Feed('commands', ports, {
      isListening: () => this.#monitors.size > 0,
      take: lines => {
        for (const line of lines) this.#deliver(line);
      },
      gap: () => {},
      listenersChanged: () => this.#update(),
    });
  }

  begin({ id }: Connection, done: () => void): void {
    this.feed.listen(() => {
      done();
      const session = this.#sessions.get(id);
      if (session === undefined) return;
      session.connection.isMonitor = true;
      this.#monitors.add(session);
      this.#update();
    });
  }

  end({ id }: Connection): void {
    const session = this.#sessions.get(id);
    if (session === undefined || !this.#monitors.delete(session)) return;
    session.connection.isMonitor = false;
    this.#update();
  }

  #update(): void {
    this.isOn = this.#monitors.size > 0 || this.feed.hasListeners;
  }

  /** Reports a command run by a local client or by its script. @param source the address, or `lua`. */
  show(db: number, source: string, command: RegisteredCommand, args: readonly Buffer[]): void {
    if (command.isAdmin) return;
    const line = monitorLine(this.#clock.wallMs(), db, source, redact(command.fullName, args));
    this.feed.add(() => line);
    this.#deliver(line);
  }

  #deliver(line: Buffer): void {
    const push = pushOfLine(line);
    const db = databaseOfLine(line);
    for (const session of this.#monitors) if (mayObserve(session, db)) session.context.subscriptions.push(push);
  }
}

export const MONITOR = [Buffer.from('monitor')];

/** Whether `MONITOR` may show the client the commands in this database. */
function mayObserve({ connection }: FeedSession, db: number): boolean {
  const { permissions } = connection.user.rules;
  return permissions.isUnrestricted || permissions.mayObserve(db, knownCommand(MONITOR)!, MONITOR);
}

/** Commands are truncated to this length. */
const MAX_SHOWN_BYTES = 65_536;

/** The memory overhead of a queued line, excluding its bytes. */
const OVERHEAD_BYTES = 128;

const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '"': '\\"',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
};

/**
 * A command as `MONITOR` shows it, encoded: `+1797000000.123000 [0 127.0.0.1:50000] "GET" "k"`.
 *
 * @param source the client's address, or `lua`.
 */
export function monitorLine(wallMs: number, db: number, source: string, args: readonly Buffer[]): Buffer {
  const quotedArgs: string[] = [];
  let left = MAX_SHOWN_BYTES;
  for (const argument of args) {
    if (left <= 0) break;
    const omitted = argument.length > left ? `... (${argument.length - left} more bytes)` : '';
    quotedArgs.push(`"${escaped(argument.toString('latin1', 0, left))}${omitted}"`);
    left -= argument.length + 1;
  }
  if (quotedArgs.length < args.length) quotedArgs.push(`"... (${args.length - quotedArgs.length} more arguments)"`);
  return Buffer.from(`+${(Math.floor(wallMs) / 1000).toFixed(3)}000 [${db} ${source}] ${quotedArgs.join(' ')}\r\n`);
}

/** Parses the database number from a `monitorLine`. */
function databaseOfLine(line: Buffer): number {
  const from = line.indexOf('[') + 1;
  return Number(line.toString('latin1', from, line.indexOf(' ', from)));
}

function escaped(latin1: string): string {
  return latin1.replaceAll(
    /[^ -~]|["\\]/g,
    byte => ESCAPES[byte] ?? `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
}

function pushOfLine(line: Buffer): Push {
  return { byteLength: OVERHEAD_BYTES + line.length, write: (reply: ReplyWriter) => reply.raw(line) };
}
