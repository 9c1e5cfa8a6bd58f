import type { Random } from '../../src/lib/ports/random.ts';
import { randomBelow, randomChance, randomFraction } from '../../src/lib/random.ts';
import type { ClientOperation, Command, Reply } from '../../src/sim/checkers/linearizability.ts';
import { ModelRedis } from '../../src/sim/checkers/linearizability-model.ts';
import { RandomCommands } from '../../src/sim/strong/random-commands.ts';

export interface AtomicHistoryOptions {
  readonly operations: number;
  readonly connections: number;
  readonly keys: number;
  /** The share of requests that are sent before the previous reply has arrived. */
  readonly pipelined: number;
  /** The share of operations without a reply. Half of these take effect, some of them much later. */
  readonly lost: number;
  /** The mean time between two requests of a connection; an operation takes 10 ms on average. */
  readonly pauseMs: number;
}

interface Planned {
  operation: ClientOperation;
  readonly effectMs: number;
  readonly transaction: number;
}

/**
 * A history of clients that talk to one atomic server: each operation takes effect at one moment between its request
 * and its reply.
 */
export function atomicHistory(random: Random, options: AtomicHistoryOptions): ClientOperation[] {
  const keys = Array.from({ length: options.keys }, (_, i) => `k${i}`);
  const planned: Planned[] = [];
  for (let i = 0; i < options.connections; i++) {
    const count = Math.ceil((options.operations - i) / options.connections);
    planned.push(...planConnection(random, new RandomCommands(random, keys, { prefix: `v${i}.` }), i, count, options));
  }
  const redis = ModelRedis.empty();
  for (const each of [...planned].sort((a, b) => a.effectMs - b.effectMs)) {
    if (each.effectMs === Number.POSITIVE_INFINITY) break;
    const reply = run(redis, each);
    if (each.operation.repliedMs !== undefined) each.operation = { ...each.operation, reply };
  }
  return planned.map(({ operation }) => operation).sort((a, b) => a.sentMs - b.sentMs);
}

function run(redis: ModelRedis, { operation: { command, queued }, transaction }: Planned): Reply {
  if (command[0] === 'WATCH') return redis.watch(transaction, command.slice(1));
  return command[0] === 'EXEC' ? redis.exec(transaction, queued) : redis.run(command);
}

function planConnection(
  random: Random,
  commands: RandomCommands,
  index: number,
  count: number,
  { pipelined, lost, pauseMs }: AtomicHistoryOptions,
): Planned[] {
  const planned: Planned[] = [];
  let [sentMs, effectMs, repliedMs, reconnects] = [0, 0, 0, 0];
  let isWatching = false;
  for (let i = 0; i < count; i++) {
    const mayPipeline = randomChance(random, pipelined);
    sentMs = (mayPipeline ? sentMs : Math.max(sentMs, repliedMs)) + 2 * pauseMs * randomFraction(random);
    effectMs = Math.max(effectMs, sentMs) + 0.01 + 10 * randomFraction(random);
    repliedMs = Math.max(repliedMs, effectMs) + 0.01 + 10 * randomFraction(random);
    const kind = randomBelow(random, 10);
    const isExec = isWatching || kind === 0;
    const command: Command = isExec ? ['EXEC'] : kind === 1 ? ['WATCH', commands.key()] : commands.next();
    const isLost = randomChance(random, lost);
    const operation: ClientOperation = {
      connection: `c${index}.${reconnects}`,
      command,
      queued: isExec ? commands.nextTransaction() : [],
      sentMs,
      repliedMs: isLost ? undefined : repliedMs,
      reply: undefined,
    };
    planned.push({
      operation,
      effectMs: isLost ? lostEffectMs(random, effectMs) : effectMs,
      transaction: 1_000_000 * index + reconnects,
    });
    isWatching = command[0] === 'WATCH' && !isLost;
    // The client reconnects.
    if (isLost) reconnects++;
  }
  return planned;
}

function lostEffectMs(random: Random, effectMs: number): number {
  if (randomChance(random, 0.5)) return Number.POSITIVE_INFINITY;
  return effectMs + 500 * randomFraction(random) ** 4;
}
