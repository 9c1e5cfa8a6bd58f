import { execFileSync, spawnSync } from 'node:child_process';
import { pathOf } from '../support/read-file.ts';
import { DEADLINE_MS, Subprocess } from '../support/subprocess.ts';
import type { SmallNode } from './run-scenario.ts';

function docker(...args: readonly string[]): string {
  return execFileSync('docker', args, { encoding: 'utf8' }).trim();
}

const existing = new Set<Container>();
process.on('exit', () => {
  for (const container of existing) container.remove();
});

/** A node with 512 MiB and a volume at `/data`. The checkout is mounted into the base of the image. */
export class Container implements SmallNode {
  readonly port: number;
  readonly #id: string;
  process: Subprocess | undefined;

  /** @param folder has the bundled program; relative to the checkout. */
  constructor(folder: string, port: number, args: readonly string[]) {
    this.port = port;
    this.#id = docker(
      ...'create --memory 512m --memory-swap 512m --network host --volume /data --volume'.split(' '),
      `${pathOf('.')}:/app:ro`,
      ...['node:26-bookworm-slim', 'node', `/app/${folder}/main.js`, ...args, '--port', String(port)],
    );
    existing.add(this);
  }

  async start(readyLine = /Ready to accept connections/): Promise<void> {
    this.process = new Subprocess(['docker', 'start', '--attach', this.#id]);
    await this.process.printed(readyLine, 10 * DEADLINE_MS);
  }

  async kill(): Promise<void> {
    spawnSync('docker', ['kill', this.#id]);
    await this.process?.ended;
  }

  /** The most resident memory since the last call. */
  takePeakMib(): number {
    const status = docker('exec', this.#id, 'sh', '-c', 'cat /proc/1/status && echo 5 > /proc/1/clear_refs');
    return Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)![1]) / 1_024);
  }

  remove(): void {
    spawnSync('docker', ['rm', '--force', '--volumes', this.#id]);
    existing.delete(this);
  }
}
