import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { PausedCommands } from '../../commands/ports/clients.ts';
import type { Transaction } from '../../commands/ports/connection.ts';

/** `CLIENT PAUSE`: holds back all commands of this node's clients, or only those that may write. */
export class ClientPause {
  #paused: PausedCommands | undefined;
  #endsMs = 0;
  #callbacks: (() => void)[] = [];

  get isOn(): boolean {
    return this.#paused !== undefined;
  }

  /** An active pause is never shortened or relaxed. */
  begin(commands: PausedCommands, endsMs: number, done?: () => void): void {
    if (this.#paused !== 'all') this.#paused = commands;
    this.#endsMs = Math.max(this.#endsMs, endsMs);
    if (done !== undefined) this.#callbacks.push(done);
  }

  end(): void {
    this.#paused = undefined;
    this.#endsMs = 0;
    for (const done of this.#callbacks.splice(0)) done();
  }

  hasExpired(nowMs: number): boolean {
    return this.isOn && nowMs >= this.#endsMs;
  }

  /** @param transaction what EXEC would run. */
  holds(command: RegisteredCommand, transaction: Transaction | undefined): boolean {
    if (this.#paused === 'all') return true;
    if (command.isExec) return transaction?.isRead === false;
    return command.isWrite || command.isPublication;
  }
}
