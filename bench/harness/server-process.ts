import { existsSync } from 'node:fs';
import { Subprocess } from '../../test/support/subprocess.ts';

/** Makes the kernel kill a child when its parent ends for any reason. Part of every Debian. */
const SETPRIV = '/usr/bin/setpriv';

// An exit kills the servers and removes their directories, which the default action of a signal would not.
for (const [signal, status] of [
  ['SIGINT', 130],
  ['SIGTERM', 143],
  ['SIGHUP', 129],
] as const) {
  process.once(signal, () => process.exit(status));
}

/** A server under test. It listens on a port of the loopback interface. */
export class ServerProcess extends Subprocess {
  readonly name: string;
  readonly port: number;
  /** The value of `--requirepass` among its arguments. */
  readonly password: string | undefined;
  /** The lines of its output. */
  readonly lines: string[] = [];

  constructor(name: string, port: number, command: string, args: readonly string[]) {
    super([...(existsSync(SETPRIV) ? [SETPRIV, '--pdeathsig', 'KILL'] : []), command, ...args], {
      keepsOnlyTail: true,
    });
    this.name = name;
    this.port = port;
    this.password = args.find((_, i) => args[i - 1] === '--requirepass');
    this.onLine(line => this.lines.push(line));
  }

  get pid(): number {
    const { pid } = this.child;
    if (pid === undefined || !this.isRunning) throw new Error(`${this.name} is not running:\n${this.tail}`);
    return pid;
  }
}
