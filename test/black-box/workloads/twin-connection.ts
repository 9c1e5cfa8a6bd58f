import { textOf } from '../../compatibility/replies.ts';
import { Batch, isMissingScript, LOAD_SCRIPTS, type Result } from '../commands/batch.ts';
import { commandOf, keysOf } from '../commands/command-table.ts';
import type { KeyPool } from '../commands/key-pool.ts';
import { judge, replayOf, storesUnspecified } from '../commands/replay.ts';
import { type Connection, DEPARTURES } from '../connection.ts';
import { contentsOf, differenceOf, EXPIRY_TOLERANCE_MS, inOnlyOne, scanKeys } from '../contents.ts';
import type { NodeProcess } from '../node-process.ts';
import { type Args, type Reply, shown, shownCommand, shownDifference, succeeded } from '../resp.ts';
import type { Rng } from '../rng.ts';
import { historyOf, remember, type Stage } from '../stage.ts';
import { Finding } from '../watchdog.ts';

const MAX_PAYLOAD_BYTES = 1 << 20;
const RELATIVE_EXPIRY = /^(?:P?EXPIRE|P?SETEX|RESTORE|EX|PX)$/;

/**
 * A connection to a node and one to Redis. A command runs on the node first, and on Redis if the node has run it. After
 * a write with an unknown outcome its keys are abandoned: the write may still take effect at any later time.
 */
export class TwinConnection {
  readonly ours: Connection;
  readonly redis: Connection;
  readonly #stage: Stage;
  readonly #db: number;
  readonly #pool: KeyPool;
  readonly #rng: Rng;
  readonly #protocol: string;
  readonly #hasScripts: boolean;
  /** Keys that expire during the round, at slightly different moments on the two servers. */
  readonly #expiring: ReadonlySet<string>;

  constructor(
    stage: Stage,
    node: NodeProcess,
    db: number,
    pool: KeyPool,
    rng: Rng,
    expiring: ReadonlySet<string>,
    hasScripts: boolean,
  ) {
    this.#stage = stage;
    this.#db = db;
    this.#pool = pool;
    this.#rng = rng;
    this.#expiring = expiring;
    this.#hasScripts = hasScripts;
    this.ours = node.connect(db);
    this.redis = stage.connectToRedis(db);
    this.#protocol = rng.pick(['2', '2', '3']);
    this.#speak(this.#protocol);
  }

  close(): void {
    this.ours.close();
    this.redis.close();
  }

  /** Sends commands in one write, and compares their replies. Returns whether all have run. */
  async run(commands: readonly Args[]): Promise<boolean> {
    const batch = new Batch(commands, this.#db, this.#rng, this.#hasScripts);
    const sentAtMs = Date.now();
    return this.#compare(batch.results(await this.ours.pipeline(batch.requests)), sentAtMs);
  }

  /** Sends commands, or the first bytes of them, and disconnects without waiting for the replies. */
  async runAndLeave(commands: readonly Args[]): Promise<void> {
    const rng = this.#rng;
    const batch = new Batch(commands, this.#db, rng, this.#hasScripts);
    const sentAtMs = Date.now();
    const replies = this.ours.send(batch.requests, rng.chance(0.3) ? rng.between(1, 99) / 100 : 1);
    if (rng.chance(0.5)) await this.#stage.watchdog.pause(rng.logUniform(20));
    await this.ours.leave(rng.pick(DEPARTURES));
    this.#stage.tally.add('departures');
    await this.#compare(batch.results(await Promise.all(replies)), sentAtMs);
  }

  #giveUp(keys: readonly string[]): void {
    for (const key of keys) {
      this.#stage.uncertainKeys.add(key);
      this.#pool.replace(key);
    }
  }

  /** Compares all that can be read of a key. */
  async compareContent(key: string): Promise<void> {
    this.#speak('2');
    const [ours, theirs] = await Promise.all([contentsOf(this.ours, [key]), contentsOf(this.redis, [key])]);
    this.#speak(this.#protocol);
    const difference = ours && differenceOf(theirs![0]!, ours[0]!);
    if (difference !== undefined) throw this.#finding(`has another ${shown(key)} than Redis: ${difference}`, [key]);
  }

  /** Compares the keys of the pool that a complete SCAN finds. */
  async compareScan(): Promise<void> {
    const pattern = `${this.#pool.prefix}*`;
    const count = 200 + this.#rng.logUniform(20_000);
    const ours = await scanKeys(this.ours, pattern, count);
    if (ours === undefined) return;
    const theirs = await scanKeys(this.redis, pattern, count);
    const differing = inOnlyOne(ours, theirs!).filter(key => !this.#isUncertain(key));
    if (differing.length > 0) throw this.#finding(`and Redis disagree in SCAN on ${shown(differing[0])}`, differing);
  }

  #speak(protocol: string): void {
    for (const connection of [this.ours, this.redis]) connection.send([['HELLO', protocol]]);
  }

  #isUncertain(key: string): boolean {
    return this.#stage.uncertainKeys.has(key) || this.#expiring.has(key);
  }

  async #compare(results: readonly Result[], sentAtMs: number): Promise<boolean> {
    const ran = results.filter(({ outcome }) => outcome === 'ran');
    const replies = await this.redis.pipeline(ran.map(replayOf));
    const delayMs = Date.now() - sentAtMs;
    for (const result of results) this.#check(result, result.outcome === 'ran' ? replies.shift() : undefined, delayMs);
    if (results.some(({ reply }) => isMissingScript(reply))) await this.ours.pipeline(LOAD_SCRIPTS);
    const writes = ran.map(({ args }) => args).filter(args => commandOf(args).isWrite);
    if (writes.some(args => args.some(word => RELATIVE_EXPIRY.test(word))))
      await this.#alignExpiries([...new Set(writes.flatMap(keysOf))], sentAtMs);
    return ran.length === results.length;
  }

  #check(result: Result, redis: Reply, delayMs: number): void {
    const { args, sent, reply, outcome } = result;
    const { tally, uncertainKeys } = this.#stage;
    const keys = keysOf(args);
    const { isWrite, fullName } = commandOf(args);
    remember(this.#stage, keys, this.ours.peer, sent, reply);
    if (outcome !== 'ran') tally.add(outcome);
    if (outcome === 'refused') return;
    if (outcome === 'unknown' || keys.some(key => uncertainKeys.has(key))) return this.#giveUp(isWrite ? keys : []);
    if (redis === undefined) throw new Error(`Redis closed the connection at ${shownCommand(sent)}`);
    const verdict = judge(result, redis, { delayMs, isUncertain: key => this.#isUncertain(key) });
    if (verdict === 'wrong')
      throw this.#finding(`answered ${shownCommand(sent)} unlike Redis, ${shownDifference(redis, reply!)}`, keys);
    tally.add('compared');
    tally.add(succeeded(reply) ? `command ${fullName}` : 'errors as in Redis');
    if (verdict === 'diverged' || (succeeded(reply) && storesUnspecified(args))) return this.#giveUp(keys);
    const key = this.#pool.find(keys[0] ?? '');
    if (key === undefined || !succeeded(reply)) return;
    if (reply[0] !== '$' || reply[1] === '-') return;
    if (fullName === 'xadd') key.entryIds.push(textOf(reply));
    if (fullName === 'dump' && reply.length < MAX_PAYLOAD_BYTES) this.#pool.payloads.set(key.kind, textOf(reply));
  }

  /**
   * The servers started the TTL at different moments. Checks that the expiry times differ by no more than that, and
   * gives Redis the node's expiry time, which must not change afterwards.
   */
  async #alignExpiries(written: readonly string[], sentAtMs: number): Promise<void> {
    const keys = written.filter(key => !this.#isUncertain(key));
    const queries = keys.map(key => ['PEXPIRETIME', key]);
    const [ours, theirs] = await Promise.all([this.ours.pipeline(queries), this.redis.pipeline(queries)]);
    for (const [i, key] of keys.entries()) {
      const reply = ours[i];
      if (!succeeded(reply)) {
        this.#giveUp([key]);
        continue;
      }
      const [atMs, expectedMs] = [Number(textOf(reply)), Number(textOf(theirs[i]!))];
      if (Math.abs(atMs - expectedMs) > Date.now() - sentAtMs + EXPIRY_TOLERANCE_MS)
        throw this.#finding(`lets ${shown(key)} expire at ${atMs}, and Redis at ${expectedMs}`, [key]);
      if (atMs > 0) await this.redis.call('PEXPIREAT', key, `${atMs}`);
    }
  }

  #finding(text: string, keys: readonly string[]): Finding {
    return new Finding(`${this.ours.peer} ${text}${historyOf(this.#stage, keys)}`);
  }
}
