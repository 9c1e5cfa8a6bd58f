import type { AclFile } from '../../src/lib/ports/acl-file.ts';
import type { Backups } from '../../src/lib/ports/disk.ts';
import type { Node } from '../../src/node/node.ts';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import type { Session } from '../../src/node/sessions/session.ts';
import { splitInlineArguments } from '../../src/protocol/resp/inline-arguments.ts';
import { EVENTUAL, QUORUM } from '../dynamo/test-network.ts';
import { type Reply, replyIn } from '../protocol/resp/reference-reply-decoder.ts';
import { STRONG } from '../strong/strong-nodes.ts';
import { executeAlone } from './execute-alone.ts';
import { Nodes } from './test-nodes.ts';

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
  readonly #options: Partial<NodeOptions>;

  /** @param fileText gives each node an aclfile. */
  constructor(options: Partial<NodeOptions> = {}, fileText?: string, count = 3) {
    super();
    this.#options = {
      keyspaces: [EVENTUAL, QUORUM, STRONG],
      expectNodes: count,
      settings: new Map([['requirepass', '']]),
      ...options,
    };
    for (let i = 1; i <= count; i++) {
      if (fileText !== undefined) this.files.set(`n${i}`, new FileInMemory(fileText));
      this.start(`n${i}`);
      this.connect(`n${i}`);
    }
    this.advance(5_000);
  }

  /** Starts a process, without links. */
  start(name: string): Node {
    return this.add(name, this.#options, { aclFile: this.files.get(name), backups: this.backups });
  }

  connect(name: string): void {
    for (const other of this.nodes.keys()) if (other !== name) this.restoreLink(name, other);
  }

  disconnect(name: string): void {
    this.lost = ({ from, to }) => this.broken.has(`${from}>${to}`);
    for (const other of this.nodes.keys()) if (other !== name) this.breakLink(name, other);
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
  readonly id = ++Client.#lastId;
  readonly session: Session;
  readonly #nodes: Nodes;

  /** @param isSentinel whether it connects to `sentinel-port`. */
  constructor(nodes: Nodes, name: string, isSentinel = false, replicaPort?: number) {
    this.#nodes = nodes;
    const socket = { id: this.id, address: `c:${this.id}`, localAddress: 'n:1', queuedBytes: 0, unreadBytes: 0 };
    this.session = nodes.nodes.get(name)!.openSession({ ...socket, isSentinel, replicaPort }, () => {});
  }

  get isConnected(): boolean {
    return !this.session.connection.isClosing;
  }

  /** @returns whether the command has started. */
  send(line: string): boolean {
    return executeAlone(this.session, splitInlineArguments(Buffer.from(line)) as Buffer[]);
  }

  /** Sends the lines as one socket read. @returns how many have started. */
  sendTogether(lines: readonly string[]): number {
    const waiting = lines.findIndex(line => !this.session.execute(splitInlineArguments(Buffer.from(line))!));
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

  #run(lines: readonly string[]): void {
    for (let turn = 0, begun = 0; turn < 500; turn++) {
      begun += this.sendTogether(lines.slice(begun));
      this.#nodes.settle();
      this.session.resume();
      if (begun === lines.length && (!this.session.isWaiting || this.session.connection.blocked)) break;
      this.#nodes.advance(20);
    }
  }

  /** All that has come since the last call. */
  received(): string {
    this.session.sendMessages(Number.POSITIVE_INFINITY);
    return Buffer.concat(this.session.output.takeSegments()).toString().replaceAll('\r\n', ' ').trim();
  }
}
