/**
 * The least that a replicated, durable `SET` costs in Node.js. Node 0 leads: it puts the commands of all clients into a
 * checksummed record, and replies once it and another node have flushed that. All three apply it to a Map. Every command
 * gets `OK`. There are no elections, recovery, snapshots, limits or statistics, and the log is one file that wraps.
 *
 *     node bench/limit-server.ts ID CLIENT_PORT BUS_PORT DIRECTORY
 */

import { once } from 'node:events';
import { fdatasyncSync, openSync, writeSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { receiveChunks, withSharedReadBuffer } from '../src/io/shared-read-buffer.ts';
import { EagerWriter } from '../src/io/write-parts.ts';
import { argumentsOf, endOfCompleteCommand, NOT_COMPLETE } from '../src/protocol/resp/complete-command.ts';

const [id, clientPort, busPort, directory] = process.argv.slice(2) as [string, string, string, string];

const LOG_BYTES = 32 << 20;
const PAGE = Buffer.alloc(4_096);
/** A record begins with its length u32 and the CRC-32 of its commands u32. */
const HEADER_BYTES = 8;
/** As in a `Lane`, a batch waits this many idle iterations for the clients of the last one. */
const QUIET_ITERATIONS = 2;
const OK = [Buffer.from('+OK\r\n')];
const ACKNOWLEDGEMENT = [Buffer.of(1)];

const values = new Map<string, string>();
const log = openSync(join(directory, `log-${id}`), 'w');
let logEnd = 0;
// After a larger write, the kernel would flush more than a page for a short record.
while (logEnd < LOG_BYTES) logEnd += writeSync(log, PAGE);
fdatasyncSync(log);

function persist(record: Buffer): void {
  if (logEnd + record.length > LOG_BYTES) logEnd = 0;
  logEnd += writeSync(log, record, 0, record.length, logEnd);
  fdatasyncSync(log);
}

const endOfCommand = (bytes: Buffer, from: number): number => endOfCompleteCommand(bytes, from, 8, 1 << 20);

function endOfRecord(bytes: Buffer, from: number): number {
  const end = from + HEADER_BYTES <= bytes.length ? from + bytes.readUInt32LE(from) : NOT_COMPLETE;
  return end <= bytes.length ? end : NOT_COMPLETE;
}

function apply(record: Buffer): void {
  for (let at = HEADER_BYTES; at < record.length; at = endOfCommand(record, at)) {
    const [, key, value] = argumentsOf(record, at);
    if (value !== undefined) values.set(key!.toString('latin1'), value.toString('latin1'));
  }
}

function receiveFrames(socket: Socket, endOf: typeof endOfCommand, receive: (frame: Buffer) => void): void {
  let rest: Buffer | undefined;
  receiveChunks(socket.setNoDelay(true), chunk => {
    const bytes = rest === undefined ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    for (let end = endOf(bytes, at); end !== NOT_COMPLETE; at = end, end = endOf(bytes, at))
      receive(bytes.subarray(at, end));
    rest = at < bytes.length ? bytes.subarray(at) : undefined;
  });
  socket.on('error', () => socket.destroy());
}

async function follow(): Promise<void> {
  const leader = connect(Number(busPort), '127.0.0.1');
  await once(leader, 'connect');
  process.stdout.write('listening\n');
  const writer = new EagerWriter(leader);
  let uncommitted: Buffer | undefined;
  receiveFrames(leader, endOfRecord, record => {
    if (crc32(record.subarray(HEADER_BYTES)) !== record.readUInt32LE(4)) throw new Error('A record is damaged');
    persist(record);
    writer.write(ACKNOWLEDGEMENT);
    // The leader sends a record only after the last one is committed.
    if (uncommitted !== undefined) apply(uncommitted);
    uncommitted = record;
  });
}

class Leader {
  readonly #followers: EagerWriter[] = [];
  #commands: Buffer[] = [];
  #clients: EagerWriter[] = [];
  #inFlight: { readonly record: Buffer; readonly clients: readonly EagerWriter[] } | undefined;
  #lastIndex = 0;
  #expected = 0;
  #isGathering = false;

  addFollower(socket: Socket): void {
    let matchIndex = 0;
    this.#followers.push(new EagerWriter(socket.setNoDelay(true)));
    receiveChunks(socket, acknowledgements => {
      matchIndex += acknowledgements.length;
      if (matchIndex === this.#lastIndex) this.#commit();
    });
  }

  addClient(socket: Socket): void {
    const client = new EagerWriter(socket);
    receiveFrames(socket, endOfCommand, command => {
      this.#commands.push(command);
      this.#clients.push(client);
      this.#gather();
    });
  }

  #gather(seen = 0, quietIterations = 0): void {
    if (this.#isGathering || this.#inFlight !== undefined || this.#commands.length === 0) return;
    this.#isGathering = true;
    setImmediate(() => {
      this.#isGathering = false;
      const { length } = this.#commands;
      const quiet = length > seen ? 0 : quietIterations + 1;
      if (length < this.#expected && quiet < QUIET_ITERATIONS) this.#gather(length, quiet);
      else this.#replicate();
    });
  }

  #replicate(): void {
    const record = Buffer.concat([PAGE.subarray(0, HEADER_BYTES), ...this.#commands]);
    record.writeUInt32LE(record.length);
    record.writeUInt32LE(crc32(record.subarray(HEADER_BYTES)), 4);
    this.#inFlight = { record, clients: this.#clients };
    this.#commands = [];
    this.#clients = [];
    this.#lastIndex++;
    for (const follower of this.#followers) follower.write([record]);
    persist(record);
  }

  #commit(): void {
    if (this.#inFlight === undefined) return;
    const { record, clients } = this.#inFlight;
    this.#inFlight = undefined;
    apply(record);
    for (const client of clients) client.write(OK);
    this.#expected = clients.length + this.#commands.length;
    this.#gather();
  }
}

function lead(): void {
  const leader = new Leader();
  createServer(socket => leader.addClient(withSharedReadBuffer(socket))).listen(Number(clientPort), '127.0.0.1');
  createServer(socket => leader.addFollower(withSharedReadBuffer(socket))).listen(Number(busPort), '127.0.0.1', () =>
    process.stdout.write('listening\n'),
  );
}

if (id === '0') lead();
else await follow();
