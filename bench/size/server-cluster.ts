import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { fieldOf, type Reply } from '../../src/tools/redis-client/resp-client.ts';
import { freePorts } from '../../test/support/free-ports.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { command } from '../harness/contestant.ts';
import type { ServerProcess } from '../harness/server-process.ts';
import { coterieServer } from '../harness/start-server.ts';
import { ON_DISK, TIMEOUT_MS, until } from './servers.ts';

export const NODES = [0, 1, 2] as const;

/** Three `coterie-server` nodes with data directories. */
export class ServerCluster {
  readonly servers: ServerProcess[] = [];
  readonly directories = NODES.map(() => temporaryDirectory());
  readonly #program: string;
  /** For clients, and then for the bus. */
  readonly #ports: readonly number[];

  private constructor(program: string, ports: readonly number[]) {
    this.#program = program;
    this.#ports = ports;
  }

  /** @param program the executable `coterie`. */
  static async create(program: string): Promise<ServerCluster> {
    return new ServerCluster(program, await freePorts(2 * NODES.length));
  }

  start(index: number, program = this.#program): ServerProcess {
    const busPorts = this.#ports.slice(NODES.length);
    const seeds = busPorts.map(port => `127.0.0.1:${port}`).join();
    const directives = [...ON_DISK, '--name', `n${index}`, '--bus-port', String(busPorts[index]), '--join', seeds];
    this.servers[index] = coterieServer(program)(this.#ports[index]!, this.directories[index]!, ...directives);
    return this.servers[index];
  }

  /** Runs a subcommand of `coterie` against a node. */
  async run(index: number, ...args: readonly string[]): Promise<void> {
    await promisify(execFile)(process.execPath, [this.#program, ...args, '-p', String(this.#ports[index])]);
  }

  /** The check of a rolling restart. */
  untilReady(index: number): Promise<void> {
    return this.run(index, 'status', '--ready', '--members', '3', '--wait', String(TIMEOUT_MS / 1000));
  }

  /** Waits until all nodes have applied what is committed in the first shard. @returns the index of its leader. */
  async untilApplied(): Promise<number> {
    const groupAt = async (index: number) =>
      ((await command(this.servers[index]!, 'COTERIE', 'GROUPS')) as Reply[])[0]!;
    let [leader, commit] = [0, 0];
    await until('all nodes have caught up', this.servers, async () => {
      leader = Number(String(fieldOf(await groupAt(0), 'leader')).slice(1));
      const group = await groupAt(leader);
      commit ||= Number(fieldOf(group, 'commit'));
      const members = fieldOf(group, 'members') as Reply[];
      return members.filter(member => Number(fieldOf(member, 'applied')) >= commit).length === NODES.length;
    });
    return leader;
  }

  async remove(): Promise<void> {
    await Promise.all(this.servers.map(server => server.kill()));
    for (const directory of this.directories) rmSync(directory, { recursive: true });
  }
}
