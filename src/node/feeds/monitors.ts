import type { Connection } from '../../commands/core/connection.ts';
import { redact } from '../../commands/core/redaction.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { Monitoring } from '../../commands/server-ports/clients.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { Feed, type FeedPorts } from './feed.ts';
import type { FeedSession } from './feed-session.ts';
import { databaseOfLine, monitorLine, pushOfLine } from './monitor-line.ts';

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
      take: line => this.#deliver(line),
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
