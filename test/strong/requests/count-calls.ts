/**
 * Prints how many of Coterie's functions are called per command, from the client's bytes to its reply. V8
 * counts exactly only what it compiles after the counting has begun, so this is a process of its own.
 *
 * The arguments are the numbers of nodes and clients, then pipelines: each a number of repeats, then commands
 * separated by `;`, in which `#` varies.
 */
import { Session } from 'node:inspector/promises';

const inspector = new Session();
inspector.connect();
await inspector.post('Profiler.enable');
await inspector.post('Profiler.startPreciseCoverage', { callCount: true });

const { RequestDecoder } = await import('../../../src/protocol/resp/request-decoder.ts');
const { encodeRequest } = await import('../../../src/protocol/resp/request-encoder.ts');
const { DEFAULT_REQUEST_LIMITS } = await import('../../../src/protocol/resp/request-limits.ts');
const { LinkedNodes } = await import('../../node/linked-nodes.ts');
const { groupSeenBy } = await import('../strong-nodes.ts');

const [nodeCount, clientCount] = process.argv.slice(2, 4).map(Number) as [number, number];
const nodes = new LinkedNodes({ alone: nodeCount === 1 }, undefined, nodeCount);
const leader = groupSeenBy(nodes, 'n1').leader!;
const clients = Array.from({ length: clientCount }, () => nodes.client(leader, 'SELECT 3'));
nodes.defersSoon = true;
const decoder = new RequestDecoder(DEFAULT_REQUEST_LIMITS);
decoder.authenticated = true;

/** The calls since the last time. */
async function takeCalls(): Promise<number> {
  const { result } = await inspector.post('Profiler.takePreciseCoverage');
  const source = new URL('../../../src/', import.meta.url).href;
  const functions = result.filter(({ url }) => url.startsWith(source)).flatMap(script => script.functions);
  return functions.reduce((calls, { ranges }) => calls + ranges[0]!.count, 0);
}

function send(chunks: readonly Buffer[]): void {
  for (const [i, { session }] of clients.entries()) {
    decoder.push(chunks[i]!);
    for (let args = decoder.next(); args !== undefined; args = decoder.next()) session.execute(args);
    session.endPipeline();
  }
  nodes.settle();
  for (const client of clients)
    if (client.session.isWaiting || /-[A-Z]/.test(client.received())) throw new Error('A command has not succeeded');
}

for (const pipeline of process.argv.slice(4)) {
  const [, repeats, commands] = /^(\d+) (.*)/.exec(pipeline)!;
  const lines = new Array<string>(Number(repeats)).fill(commands!).join(';').split(';');
  const chunks = clients.map((_, client) =>
    Buffer.concat(lines.map((line, i) => encodeRequest(line.replace('#', `${client}:${i}`).split(' ')))),
  );
  // Creates the keys, and compiles the scripts.
  send(chunks);
  // Followers apply an entry when the next one arrives.
  if (nodeCount > 1) send(chunks);
  await takeCalls();
  send(chunks);
  process.stdout.write(`${Math.round((await takeCalls()) / clients.length / lines.length)}\n`);
}
