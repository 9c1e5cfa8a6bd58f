import { once } from 'node:events';
import { cpSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { NODE_ENVIRONMENT, NODE_FLAGS } from '../../src/io/process/process-tuning.ts';
import { freePorts } from '../../test/support/free-ports.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { command } from '../harness/contestant.ts';
import { PAUSE_PROBE } from '../harness/probe-report.ts';
import { ServerProcess } from '../harness/server-process.ts';

const HOST = '127.0.0.1';
const BOOTSTRAP_NODES = 3;
const MAX_NODES = 4;

type Ports = readonly [client: number, bus: number, proxy: number];

const nameOf = (index: number): string => `n${index + 1}`;

/** Three or four nodes with data directories, whose bus runs through proxies that count its bytes. */
export class MeteredCluster {
  readonly servers: ServerProcess[] = [];
  busBytes = 0;
  readonly #program: string;
  readonly #directory = temporaryDirectory();
  #ports: Ports[] = [];

  /** @param program the executable `coterie`. */
  constructor(program: string) {
    this.#program = program;
  }

  /** Starts three nodes, without waiting for them. @param image a directory that `saveImage` has written. */
  async start(image?: string): Promise<void> {
    Object.assign(process.env, { ...NODE_ENVIRONMENT, ...process.env });
    if (image !== undefined) cpSync(image, this.#directory, { recursive: true });
    const file = join(this.#directory, 'ports.json');
    if (!existsSync(file)) {
      const free = await freePorts(3 * MAX_NODES);
      writeFileSync(file, JSON.stringify(Array.from({ length: MAX_NODES }, (_, i) => free.slice(3 * i, 3 * i + 3))));
    }
    this.#ports = JSON.parse(readFileSync(file, 'utf8'));
    for (const [, bus, proxy] of this.#ports) await this.#startProxy(proxy, bus);
    for (let index = 0; index < BOOTSTRAP_NODES; index++) this.startNode(index);
  }

  startNode(index: number): void {
    const [port, bus, proxy] = this.#ports[index]!;
    const name = nameOf(index);
    const settings = {
      name,
      port,
      'bus-port': bus,
      'announce-bus-port': proxy,
      join: this.#ports.slice(0, BOOTSTRAP_NODES).map(([, , seed]) => `${HOST}:${seed}`),
      ...(index < BOOTSTRAP_NODES && { 'expect-nodes': BOOTSTRAP_NODES }),
      'data-dir': join(this.#directory, name),
      'fault-commands': 'yes',
    };
    const flags = Object.entries(settings).map(([setting, value]) => `--${setting}=${value}`);
    const args = [...NODE_FLAGS, PAUSE_PROBE, this.#program, 'start', ...flags];
    this.servers[index] = new ServerProcess(name, port, process.execPath, args);
  }

  /** Copies the data directories as a crash of all nodes would leave them. */
  saveImage(image: string): void {
    for (const { pid } of this.servers) process.kill(pid, 'SIGSTOP');
    cpSync(this.#directory, `${image}.partial`, { recursive: true });
    renameSync(`${image}.partial`, image);
    for (const { pid } of this.servers) process.kill(pid, 'SIGCONT');
  }

  async setLink(state: 'UP' | 'DOWN', a: number, b: number): Promise<void> {
    for (const index of [a, b]) await command(this.servers[index]!, 'COTERIE', 'LINK', state, nameOf(a), nameOf(b));
  }

  async #startProxy(port: number, targetPort: number): Promise<void> {
    const proxy = createServer({ noDelay: true }, source => {
      const target = connect({ host: HOST, port: targetPort, noDelay: true });
      this.#relay(source, target);
      this.#relay(target, source);
    });
    await once(proxy.listen(port, HOST).unref(), 'listening');
  }

  #relay(from: Socket, to: Socket): void {
    from.pipe(to);
    from.on('error', () => to.destroy());
    from.on('data', ({ length }) => {
      this.busBytes += length;
    });
  }
}
