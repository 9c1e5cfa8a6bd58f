import { appendFileSync } from 'node:fs';
import { NODE_ENVIRONMENT, NODE_FLAGS } from '../../src/io/process/process-tuning.ts';
import { cleanEnvironment, Subprocess } from '../support/subprocess.ts';
import { Connection } from './connection.ts';
import { STRONG } from './outcome.ts';
import { Finding, type Watchdog } from './watchdog.ts';

export interface NodeSettings {
  readonly name: string;
  readonly port: number;
  readonly httpPort: number;
  readonly dataDir: string | undefined;
  /** The executable and its arguments. */
  readonly command: readonly string[];
  readonly logFile: string;
  /** Where SIGUSR2 makes it write heap snapshots. */
  readonly heapSnapshotDir?: string | undefined;
}

/** A node's process. It is a finding if it exits by itself, or logs an error that no injected fault explains. */
export class NodeProcess {
  readonly name: string;
  readonly settings: NodeSettings;
  /** How often it was stopped. */
  stops = 0;
  /** How often it was stopped in a way that loses the writes which only this node had acknowledged. */
  losses = 0;
  /** False from a stop until the node has caught up with the others. */
  isReady = false;
  /** Errors that it may log. */
  readonly expectedErrors: RegExp[] = [];
  readonly #watchdog: Watchdog;
  readonly #connections = new Set<Connection>();
  #process: Subprocess | undefined;
  /** How often it has disconnected the clients of the strong keyspace, because it was cut off from the majority. */
  #cutOffs = 0;

  constructor(settings: NodeSettings, watchdog: Watchdog) {
    this.name = settings.name;
    this.settings = settings;
    this.#watchdog = watchdog;
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  get pid(): number | undefined {
    return this.#process?.child.pid;
  }

  /** @param flags for this start only. */
  start(flags: readonly string[] = []): void {
    if (this.#watchdog.isStopped) return;
    const { heapSnapshotDir } = this.settings;
    const probe = heapSnapshotDir === undefined ? [] : ['--import', import.meta.resolve('./snapshot-probe.ts')];
    const env = {
      ...cleanEnvironment(),
      ...NODE_ENVIRONMENT,
      COTERIE_POISON_BUFFERS: '1',
      HEAP_SNAPSHOTS: heapSnapshotDir,
    };
    const command = [process.execPath, ...NODE_FLAGS, ...probe, ...this.settings.command, ...flags];
    const node = new Subprocess(command, { env, keepsOnlyTail: true });
    node.onLine(line => this.#logged(line));
    void node.ended.then(({ status, signal }) => {
      if (this.#process !== node) return;
      this.#watchdog.fail(new Finding(`${this.name} exited with ${status ?? signal}:\n${node.tail}`));
    });
    this.#process = node;
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const node = this.#process;
    if (node === undefined) return;
    this.#process = undefined;
    this.isReady = false;
    this.stops++;
    if (signal === 'SIGKILL' || this.settings.dataDir === undefined) this.losses++;
    if (node.hasExited) return;
    const ended = node.end(signal);
    const stuck = this.#watchdog.failed.catch(() => node.kill());
    await Promise.race([this.#watchdog.expect(() => `${this.name} to exit after ${signal}`, ended), stuck]);
    const exit = await node.ended;
    if (signal === 'SIGTERM' && exit.status !== 0)
      throw new Finding(`${this.name} exited with ${exit.status ?? exit.signal} after SIGTERM`);
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGUSR2'): void {
    this.#process?.child.kill(signal);
  }

  connect(db = 0): Connection {
    const address = { host: '127.0.0.1', port: this.settings.port };
    const connection = new Connection(`${this.name} (database ${db})`, address, this.#watchdog);
    this.#connections.add(connection);
    void connection.closed.then(() => this.#connections.delete(connection));
    void connection.send([['SELECT', `${db}`]])[0]!.then(reply => reply === '+OK\r\n' || connection.close());
    return connection;
  }

  /** Runs `use` with a connection of its own. */
  async visit<T>(db: number, use: (connection: Connection) => Promise<T>): Promise<T> {
    const connection = this.connect(db);
    try {
      return await use(connection);
    } finally {
      connection.close();
    }
  }

  /** The numeric fields of `INFO memory`. */
  async memoryInfo(): Promise<(field: string) => number> {
    const info = await this.visit(0, connection => connection.must('INFO', 'memory'));
    return field => Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(info)![1]);
  }

  /** How often it had a reason to close all connections to this database. */
  disconnections(db: number): number {
    return this.stops + (db === STRONG ? this.#cutOffs : 0);
  }

  /**
   * Waits for the reason of a closed connection, because the log may arrive after the close. Without one, the deadline
   * makes it a finding.
   *
   * @param before `disconnections(db)` when the connection was opened.
   */
  explainClose(db: number, before: number, client: string): Promise<void> {
    return this.#watchdog.until(`a reason why ${this.name} (database ${db}) closed the connection of ${client}`, () =>
      this.disconnections(db) > before ? undefined : 'it was neither stopped nor cut off',
    );
  }

  disconnectClients(): void {
    for (const connection of this.#connections) connection.close();
  }

  #logged(line: string): void {
    if (line.includes('a script logged a message')) return;
    appendFileSync(this.settings.logFile, `${line}\n`);
    if (line.includes('strong keyspace: disconnected its clients')) this.#cutOffs++;
    const isError = /^\{"level":"(?:error|fatal)"|a malformed message/.test(line);
    if (isError && !this.expectedErrors.some(pattern => pattern.test(line)))
      this.#watchdog.fail(new Finding(`${this.name} logged ${line}`));
  }
}
