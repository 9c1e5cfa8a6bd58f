import type { Server } from '../../src/commands/ports/server.ts';
import type { AclFile } from '../../src/lib/ports/acl-file.ts';
import type { Backups } from '../../src/lib/ports/disk.ts';
import type { ClientSocket } from '../../src/node/connection/client-connection.ts';
import type { Node } from '../../src/node/node.ts';
import type { Session } from '../../src/node/sessions/session.ts';
import { splitInlineArguments } from '../../src/protocol/resp/inline-arguments.ts';
import { EVENTUAL, QUORUM } from '../dynamo/test-network.ts';
import { type Reply, replyIn } from '../protocol/resp/reference-reply-decoder.ts';
import { STRONG } from '../strong/strong-nodes.ts';
import { argumentsOf, type Command, Nodes, type TestOptions } from './test-nodes.ts';

export class FileInMemory implements AclFile {
  readonly path = '/etc/users.acl';
  text: string;

  constructor(text: string) {
    this.text = text;
  }

  read(): Buffer {
    return Buffer.from(this.text);
  }

  write(text: Buffer): undefined {
    this.text = text.toString();
  }
}

/** Nodes with keyspaces 0, 1 and 3, all linked. */
export class LinkedNodes extends Nodes {
  readonly files = new Map<string, FileInMemory>();
  /** For the nodes that start from now on. */
  backups: Backups | undefined;

  /** @param fileText gives each node an aclfile. */
  constructor(options: TestOptions = {}, fileText?: string, count = 3) {
    const settings = new Map([['requirepass', '']]);
    super({ keyspaces: [EVENTUAL, QUORUM, STRONG], expectNodes: count, alone: count === 1, settings, ...options });
    for (let i = 1; i <= count; i++) {
      if (fileText !== undefined) this.files.set(`n${i}`, new FileInMemory(fileText));
      this.start(`n${i}`);
      this.connect(`n${i}`);
    }
    this.advance(5_000);
  }

  /** Starts a process, without links. */
  start(name: string): Node {
    return this.add(name, {}, { aclFile: this.files.get(name), backups: this.backups });
  }

  connect(name: string): void {
    for (const other of this.nodes.keys()) if (other !== name) this.restoreLink(name, other);
  }

  disconnect(name: string): void {
    this.lost = ({ from, to }) => this.broken.has(`${from}>${to}`);
    for (const other of this.nodes.keys()) if (other !== name) this.breakLink(name, other);
  }

  /** Kills nodes, and breaks their links. */
  stop(...names: readonly string[]): void {
    for (const name of names) {
      this.disconnect(name);
      this.kill(name);
    }
  }

  /** Starts stopped nodes, lets them read their disks, and connects them. */
  bringBack(...names: readonly string[]): void {
    for (const name of names) this.start(name);
    this.advance(100);
    for (const name of names) this.connect(name);
  }

  /** @param lines what the client sends first. */
  client(name: string, ...lines: readonly string[]): Client {
    const client = new Client(this, name);
    for (const line of lines) client.call(line);
    return client;
  }
}

/** A client that sends lines as redis-cli takes them, and gets replies without their line ends. */
export class Client {
  static #lastId = 0;
  readonly id: number;
  readonly session: Session;
  readonly nodes: Nodes;

  constructor(nodes: Nodes, name: string, changes: Partial<ClientSocket> = {}) {
    this.nodes = nodes;
    this.id = changes.id ?? ++Client.#lastId;
    const socket = { id: this.id, address: `c:${this.id}`, localAddress: 'n:1', queuedBytes: 0, unreadBytes: 0 };
    this.session = nodes.node(name).openSession({ ...socket, ...changes }, () => {});
  }

  /** Its node, as commands see it. A test may replace members, for states that are hard to bring about. */
  get server(): Server {
    return this.session.context.server;
  }

  get isConnected(): boolean {
    return !this.session.connection.isClosing;
  }

  /** @returns whether the command has started. */
  send(line: Command): boolean {
    return this.sendTogether([line]) === 1;
  }

  /** Sends the lines as one socket read. @returns how many have started. */
  sendTogether(lines: readonly Command[]): number {
    const split = (line: Command) =>
      typeof line === 'string' ? splitInlineArguments(Buffer.from(line))! : argumentsOf(line);
    const waiting = lines.findIndex(line => !this.session.execute(split(line)));
    this.session.endPipeline();
    return waiting < 0 ? lines.length : waiting;
  }

  /** Lets time pass until there is a reply, but not more than necessary. */
  call(line: string): string {
    return this.pipeline([line]);
  }

  /** Like `call`, for all replies. */
  pipeline(lines: readonly string[]): string {
    this.#run(lines);
    return this.received();
  }

  /** Like `call`, with the structure of the reply. */
  ask(line: string): Reply {
    this.#run([line]);
    return replyIn(Buffer.concat(this.session.output.takeSegments()));
  }

  /** Like `call`, byte for byte: the reply is RESP as latin1 text. */
  run(...args: readonly (string | Buffer)[]): string {
    this.#run([args]);
    return this.#take().toString('latin1');
  }

  #run(lines: readonly Command[]): void {
    for (let turn = 0, begun = 0; turn < 500; turn++) {
      begun += this.sendTogether(lines.slice(begun));
      this.nodes.settle();
      this.session.resume();
      if (begun === lines.length && (!this.session.isWaiting || this.session.connection.blocked)) break;
      this.nodes.advance(20);
    }
  }

  /** All that has come since the last call. */
  received(): string {
    return this.#take().toString().replaceAll('\r\n', ' ').trim();
  }

  #take(): Buffer {
    this.session.sendMessages(Number.POSITIVE_INFINITY);
    return Buffer.concat(this.session.output.takeSegments());
  }
}

/** A client of n1 in a new cluster with the keyspaces 0, 1 and 3. */
export function newClient(options: TestOptions = {}, count = 1): Client {
  const nodes = new Nodes({ keyspaces: [EVENTUAL, QUORUM, STRONG], zone: 'default', ...options });
  return new Client(nodes.bootstrap(count, count === 1 ? 100 : 3_000), 'n1');
}
