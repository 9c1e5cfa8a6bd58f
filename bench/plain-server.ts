/**
 * The simplest Node.js server for GET and SET: `net`, `redis-parser` and a Map. It shows the cost of the runtime and
 * the parser, so that the rest of Coterie's cost is known to be its own.
 *
 *     node bench/plain-server.ts PORT
 *     node bench/plain-server.ts PORT FILE always|everysec    appends writes to a file before it replies, as Redis does
 */
import { fdatasync, fdatasyncSync, openSync, writeSync } from 'node:fs';
import { createServer } from 'node:net';
import RedisParser from 'redis-parser';
import { receiveChunks } from '../src/io/shared-read-buffer.ts';

const CRLF = Buffer.from('\r\n');
const OK = Buffer.from('+OK\r\n');
const NIL = Buffer.from('$-1\r\n');
const UNKNOWN = Buffer.from('-ERR unknown command\r\n');
const EMPTY_LIST = Buffer.from('*0\r\n');

const values = new Map<string, Buffer>();
let writes = 0;

function answer([name, key, value]: readonly Buffer[], out: Buffer[]): void {
  switch (name!.toString('latin1').toUpperCase()) {
    case 'GET': {
      const found = values.get(key!.toString('latin1'));
      if (found === undefined) out.push(NIL);
      else out.push(Buffer.from(`$${found.length}\r\n`), found, CRLF);
      return;
    }
    case 'SET':
      // The parser's buffers are slices of a chunk, and would keep all of it in memory.
      values.set(key!.toString('latin1'), Buffer.from(value!));
      out.push(OK);
      writes++;
      return;
    case 'PING':
    case 'SELECT':
      out.push(OK);
      return;
    case 'DBSIZE':
      out.push(Buffer.from(`:${values.size}\r\n`));
      return;
    case 'CONFIG':
      out.push(EMPTY_LIST);
      return;
    default:
      out.push(UNKNOWN);
  }
}

/** Writes all requests of an event-loop iteration in one batch. Replies wait for the write, as in Redis. */
class AppendOnlyFile {
  readonly #file: number;
  readonly #isSynchronised: boolean;
  #requests: Buffer[] = [];
  #waiting: (() => void)[] = [];

  constructor(path: string, appendfsync: string | undefined) {
    this.#file = openSync(path, 'a');
    this.#isSynchronised = appendfsync === 'always';
    if (!this.#isSynchronised) setInterval(() => fdatasync(this.#file, () => {}), 1000);
  }

  append(requests: Buffer, reply: () => void): void {
    if (this.#waiting.length === 0) setImmediate(() => this.#write());
    this.#requests.push(requests);
    this.#waiting.push(reply);
  }

  #write(): void {
    writeSync(this.#file, Buffer.concat(this.#requests));
    if (this.#isSynchronised) fdatasyncSync(this.#file);
    const waiting = this.#waiting;
    this.#requests = [];
    this.#waiting = [];
    for (const reply of waiting) reply();
  }
}

const [port, path, appendfsync] = process.argv.slice(2);
const file = path === undefined ? undefined : new AppendOnlyFile(path, appendfsync);

const server = createServer({ noDelay: true }, socket => {
  let out: Buffer[] = [];
  const parser = new RedisParser({
    returnBuffers: true,
    returnReply: (request: Buffer[]) => answer(request, out),
    returnError: () => socket.destroy(),
    returnFatalError: () => socket.destroy(),
  });
  const reply = (): void => {
    if (out.length === 0) return;
    socket.write(out.length === 1 ? out[0]! : Buffer.concat(out));
    out = [];
  };
  receiveChunks(socket, chunk => {
    const writesBefore = writes;
    parser.execute(chunk);
    if (file === undefined || writes === writesBefore) reply();
    else file.append(chunk, reply);
  });
  socket.on('error', () => socket.destroy());
});
server.listen(Number(port), '127.0.0.1', () => process.stdout.write('listening\n'));
