import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, it } from 'vitest';
import { splitInlineArguments } from '../../src/protocol/resp/inline-arguments.ts';
import { encodeRequest } from '../../src/protocol/resp/request-encoder.ts';
import { hasRedis72, type RedisProcess } from '../commands/redis-process.ts';
import type { LinkedNodes } from '../node/linked-nodes.ts';
import { defaultNodes } from '../records/transactions/transaction-nodes.ts';
import { SLOW } from '../support/long.ts';
import { sharedComparison } from './shared-comparison.ts';

/** Texts have spaces in place of line ends. */
interface Connection {
  readonly id: number;
  /** @returns the replies, and the messages that the commands have caused. */
  call(...lines: readonly string[]): Promise<string>;
  /** The messages that the commands of other connections have caused. */
  received(): Promise<string>;
  close(): Promise<void>;
}

type Connect = () => Promise<Connection>;

const argumentsOf = (line: string): Buffer[] => splitInlineArguments(Buffer.from(line))!;

function onRedis(redis: RedisProcess): Connect {
  return async () => {
    let arrived = '';
    const socket = connect(redis.socketPath).setEncoding('latin1');
    socket.on('data', text => (arrived += text));
    // The reply to a PING marks the end of what was sent before it.
    const exchange = async (...lines: readonly string[]): Promise<string> => {
      socket.write(Buffer.concat([...lines, 'PING fence'].map(line => encodeRequest(argumentsOf(line)))));
      while (!arrived.includes('fence\r\n')) await once(socket, 'data');
      const text = arrived.replaceAll('\r\n', ' ').replace(/(\*2 \$4 pong )?\$5 fence /, '');
      arrived = '';
      return text;
    };
    const id = Number((await exchange('CLIENT ID')).slice(1));
    return {
      id,
      // BCAST messages follow the replies to all commands of one socket read.
      call: async (...lines) => ((await exchange(...lines)) + (await exchange())).trim(),
      received: async () => (await exchange()).trim(),
      close: async () => {
        await redis.run(argumentsOf(`CLIENT KILL ID ${id}`));
        socket.destroy();
      },
    };
  };
}

function onCoterie(nodes: LinkedNodes): Connect {
  return async () => {
    const client = nodes.client('n1');
    return {
      id: client.id,
      call: async (...lines) => client.pipeline(lines),
      received: async () => client.received(),
      close: async () => client.session.close(),
    };
  };
}

/** Redis encodes the null in the tracking client's protocol, which its target may not speak. */
const FLUSH = /invalidate (_|\$-1)/;

const TARGETS = ['none', 'self', 'RESP2', 'RESP3', 'gone'] as const;
const MODES = ['', 'OPTIN', 'OPTOUT', 'BCAST', 'BCAST PREFIX a PREFIX c'];

const CASES = [2, 3].flatMap(protocol =>
  TARGETS.flatMap(target =>
    [false, true].flatMap(isSubscribed =>
      MODES.flatMap(mode =>
        ['', 'NOLOOP'].map(loop => ({ protocol, target, isSubscribed, options: `${mode} ${loop}` })),
      ),
    ),
  ),
);

/** What the tracking client and its target receive after each step. */
async function transcriptOf(
  open: Connect,
  db: number,
  { protocol, target, isSubscribed, options }: (typeof CASES)[number],
) {
  const [tracker, other, writer] = [await open(), await open(), await open()];
  const receiver = target === 'none' || target === 'self' ? tracker : other;
  for (const each of [tracker, writer]) await each.call(`SELECT ${db}`);
  await tracker.call(`HELLO ${protocol}`);
  await other.call(`HELLO ${target === 'RESP3' ? 3 : 2}`);
  const listeners = target === 'gone' ? [tracker] : [tracker, other];
  const transcript: string[] = [];
  const step = async (client: Connection, ...lines: readonly string[]): Promise<void> => {
    const received = [await client.call(...lines)];
    for (const each of listeners) received.push(await each.received());
    const ids = new RegExp(`(?<=(REDIRECT|redirect|broken) :?)${receiver.id}\\b`, 'g');
    transcript.push(`${lines}: ${received.join(' | ')}`.replaceAll(ids, 'ID').replace(FLUSH, 'invalidate all'));
  };
  const read = async (): Promise<void> => {
    await step(tracker, 'GET a1', `CLIENT CACHING ${options.includes('OPTOUT') ? 'NO' : 'YES'}`, 'GET a2', 'HGET b f');
  };
  const writes = ['SET a1 1', 'INCR a1', 'SET a2 1', 'HSET b f v', 'SET c 1'];

  await step(tracker, `CLIENT TRACKING ON ${target === 'none' ? '' : `REDIRECT ${receiver.id}`} ${options}`);
  if (target === 'gone') await other.close();
  await read();
  const subscriber = target === 'gone' ? tracker : receiver;
  if (isSubscribed) await step(subscriber, 'SUBSCRIBE __redis__:invalidate');
  for (const line of writes) await step(writer, line);
  if (isSubscribed && subscriber === tracker && protocol === 2) await step(tracker, 'UNSUBSCRIBE');
  await read();
  for (const line of writes) await step(tracker, line);
  await read();
  for (const line of ['DEL a1', 'EXPIRE a2 1000', 'FLUSHDB']) await step(writer, line);
  for (const line of ['CLIENT TRACKINGINFO', 'GET a1', 'CLIENT TRACKING OFF']) await step(tracker, line);
  for (const line of ['SET a1 2', 'FLUSHDB']) await step(writer, line);
  for (const each of [...listeners, writer]) await each.close();
  return transcript;
}

describe.runIf(hasRedis72())('Each combination of the options of CLIENT TRACKING', () => {
  const shared = sharedComparison();
  const expected: (readonly string[])[] = [];

  it.each([0, 1, 2, 3])('gets the messages of Redis 7.2 in database %i', SLOW, async db => {
    const nodes = defaultNodes(1);
    for (const [i, each] of CASES.entries()) {
      expected[i] ??= await transcriptOf(onRedis(shared.redis), 0, each);
      expect(await transcriptOf(onCoterie(nodes), db, each), JSON.stringify(each)).toEqual(expected[i]);
    }
  });
});

it('With NOLOOP, a client is still told of a key after its own write, which it may have cached', () => {
  const nodes = defaultNodes(1);
  const tracker = nodes.client('n1', 'HELLO 3', 'CLIENT TRACKING ON NOLOOP', 'GET k', 'SET k own');
  nodes.client('n1', 'SET k other');
  expect(tracker.received()).toBe('>2 $10 invalidate *1 $1 k');
});
