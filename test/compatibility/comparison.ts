import type { Session } from '../../src/node/sessions/session.ts';
import type { RedisProcess } from '../commands/redis-process.ts';
import { EVENTUAL, MIRROR } from '../dynamo/test-network.ts';
import { executeAlone } from '../node/execute-alone.ts';
import { Nodes } from '../node/test-nodes.ts';
import { STRONG } from '../strong/strong-nodes.ts';
import { elements, split } from './replies.ts';

/** A command with the replies of both servers. All are latin1. */
export interface Exchange {
  readonly args: readonly string[];
  readonly redis: string;
  readonly coterie: string;
}

type Commands = readonly (readonly string[])[];

const QUEUED = '+QUEUED\r\n';
const SETTINGS = new Map(Object.entries({ maxmemory: '0', save: '', appendonly: 'no' }));

/** Runs the same commands on a Redis server and on a node, both without keys at the beginning. */
export class Comparison {
  readonly #redis: RedisProcess;
  readonly #redisId: number;
  #runs = 0;

  static async with(redis: RedisProcess): Promise<Comparison> {
    const id = await redis.run(bytesOf(['CLIENT', 'ID']));
    return new Comparison(redis, Number(id.slice(1)));
  }

  /** @param redisId the id of the connection to Redis. */
  private constructor(redis: RedisProcess, redisId: number) {
    this.#redis = redis;
    this.#redisId = redisId;
  }

  /** Returns each command with both replies, those in a transaction one by one. */
  async run(commands: Commands, db: number, protocol: string): Promise<readonly Exchange[]> {
    const begin = [
      ['SELECT', `${db}`],
      ['HELLO', protocol],
    ];
    const ours = this.#runHere([...begin, ...commands]);
    const theirs = await this.#runOnRedis([...begin, ...commands], ours);
    const exchanges = commands.map((args, i) => ({ args, redis: theirs[i + 2]!, coterie: ours[i + 2]!.join('') }));
    return [...unfolded(exchanges)];
  }

  /** The replies to each command. There are several to `SUBSCRIBE a b`. */
  #runHere(commands: Commands): readonly (readonly string[])[] {
    const nodes = new Nodes();
    nodes.add('n1', {
      keyspaces: [EVENTUAL, MIRROR, { ...STRONG, lastDb: 15 }],
      expectNodes: 1,
      alone: true,
      zone: 'default',
      settings: SETTINGS,
    });
    nodes.advance(100);
    nodes.wallOffsetsMs.set('n1', Date.now() - 1_800_000_000_000 - nodes.nowMs);
    const socket = { id: this.#redisId, address: 'c:1', localAddress: 'n:1', queuedBytes: 0, unreadBytes: 0 };
    const session = nodes.nodes.get('n1')!.openSession(socket, () => {});
    return commands.map(args => split(repliesOf(nodes, session, args)));
  }

  /** @param ours determines how many replies belong to each command. */
  async #runOnRedis(commands: Commands, ours: readonly (readonly string[])[]): Promise<readonly string[]> {
    const last = `end of run ${++this.#runs}`;
    const replies: string[] = [];
    let unsent: (readonly string[])[] = [['SCRIPT', 'FLUSH'], ['FUNCTION', 'FLUSH'], ['FLUSHALL']];
    let owed = unsent.length;
    for (const [i, args] of commands.entries()) {
      // Redis 7.2 omits the error for a wrong password if earlier replies are still in its buffer.
      if (isLogin(args)) {
        this.#redis.send(unsent.map(bytesOf));
        unsent = [];
        while (replies.length < owed) replies.push(await this.#redis.nextReply());
      }
      unsent.push(args);
      owed += ours[i]!.length;
    }
    this.#redis.send([...unsent, ['RESET'], ['ECHO', last]].map(bytesOf));
    while (!replies.at(-1)?.includes(last)) replies.push(await this.#redis.nextReply());
    const theirs = replies.slice(3, -2);
    return ours.map(({ length }) => theirs.splice(0, length).join(''));
  }
}

export function isLogin([name, ...rest]: readonly string[]): boolean {
  return /^auth$/i.test(name!) || (/^hello$/i.test(name!) && rest.some(word => /^auth$/i.test(word)));
}

function repliesOf(nodes: Nodes, session: Session, args: readonly string[]): string {
  const bytes = bytesOf(args);
  let hasBegun = executeAlone(session, bytes);
  for (let turns = 0; !hasBegun || session.isWaiting; turns++) {
    if (turns > 100) throw new Error(`Coterie does not reply to ${args.join(' ')}`);
    session.resume();
    nodes.advance(20);
    hasBegun ||= executeAlone(session, bytes);
  }
  session.sendMessages(1 << 20);
  // The node drops keys that have expired.
  nodes.advance(20);
  return Buffer.concat(session.output.takeSegments()).toString('latin1');
}

function bytesOf(args: readonly string[]): Buffer[] {
  return args.map(arg => Buffer.from(arg, 'latin1'));
}

/** Pairs each reply in the array of an EXEC with its command. */
function* unfolded(exchanges: readonly Exchange[]): Generator<Exchange> {
  let queued: Commands = [];
  for (const exchange of exchanges) {
    const { args, redis, coterie } = exchange;
    if (redis === QUEUED && coterie === QUEUED) queued = [...queued, args];
    else {
      yield* args[0]!.toLowerCase() === 'exec' ? repliesIn(exchange, queued) : [exchange];
      if (/^(?:exec|discard|reset)$/i.test(args[0]!)) queued = [];
    }
  }
}

/** The replies to the commands of a transaction, and the messages after them. */
function repliesIn(exec: Exchange, commands: Commands): readonly Exchange[] {
  const [[theirs, ...theirMessages], [ours, ...ourMessages]] = [split(exec.redis), split(exec.coterie)];
  if (!theirs?.startsWith('*') || !ours?.startsWith('*')) return [exec];
  const [redis, coterie] = [elements(theirs), elements(ours)];
  if (redis.length !== commands.length || coterie.length !== commands.length) return [exec];
  return [
    ...commands.map((args, i) => ({ args, redis: redis[i]!, coterie: coterie[i]! })),
    { args: exec.args, redis: theirMessages.join(''), coterie: ourMessages.join('') },
  ];
}
