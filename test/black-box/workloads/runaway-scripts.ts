import { STEPS_PER_LOG_LINE } from '../../../src/scripting/scripts/redis-library.ts';
import { textOf } from '../../compatibility/replies.ts';
import { CommandGenerator } from '../commands/command-generator.ts';
import { dataCommands, keysOf, kindsFor } from '../commands/command-table.ts';
import { KeyPool, type Kind } from '../commands/key-pool.ts';
import type { Connection } from '../connection.ts';
import { contentsOf, differenceOf } from '../contents.ts';
import type { Workload } from '../load.ts';
import { outcomeOf, STRONG } from '../outcome.ts';
import { type Args, isNull, shown, shownCommand, succeeded } from '../resp.ts';
import { type Rng, times } from '../rng.ts';
import { SHARED, type Stage } from '../stage.ts';
import { Finding } from '../watchdog.ts';
import { StagedWorkload } from './staged-workload.ts';

/**
 * Spends most of its steps on log lines, which take no time, and some in a loop. Then it repeats the commands in its other
 * arguments, each after its length, until it is stopped.
 */
const SCRIPT = `
local commands, at = {}, 4
while at <= #ARGV do
  local length = tonumber(ARGV[at])
  commands[#commands + 1] = {unpack(ARGV, at + 1, at + length)}
  at = at + length + 1
end
local function run()
  for _ = 1, tonumber(ARGV[2]) do redis.log(redis.LOG_NOTICE, 'spending steps') end
  for _ = 1, tonumber(ARGV[3]) do end
  while true do
    for _, command in ipairs(commands) do redis.pcall(unpack(command)) end
  end
end
if ARGV[1] == 'protected' then pcall(run) else run() end`;

/** The limits of docs/using/strong.md: for a script, and for one `pcall`. */
const MAX_STEPS = { plain: 100_000_000, protected: 15_000_000 } as const;

/** Streams have the most parts that must fit together. */
const KINDS: readonly Kind[] = [
  'string',
  'hyperloglog',
  'list',
  'hash',
  'set',
  'zset',
  'geo',
  ...times(5, () => 'stream' as const),
];

const WRITES = dataCommands(STRONG).filter(({ isWrite, definition }) => isWrite && definition.group !== 'generic');

/**
 * Scripts that reach their step limit in the middle of their commands. Redis has no such limit, so it cannot tell what
 * the keys hold afterwards. But they must be consistent: Redis validates their payloads, and must then read the same
 * from them.
 */
export class RunawayScripts extends StagedWorkload implements Workload {
  readonly name = 'runaway scripts';
  readonly isHeavy = true;
  readonly #pool: KeyPool;
  readonly #generator: CommandGenerator;
  readonly #redis: Connection;

  constructor(stage: Stage, rng: Rng) {
    super(stage, rng);
    this.#pool = new KeyPool(`${SHARED}runaway:`, rng, { elements: 1_000, valueBytes: 200 });
    this.#generator = new CommandGenerator(rng, this.#pool);
    this.#redis = stage.connectToRedis(STRONG);
  }

  async step(): Promise<void> {
    const rng = this.rng;
    const scripts = times(8, () => this.#drawCommands());
    const keys = [...new Set(scripts.flat().flatMap(keysOf))];
    await rng.pick(this.stage.cluster.nodes).visit(STRONG, async connection => {
      const replies = await connection.pipeline(scripts.map(commands => this.#evaluation(commands)));
      if (replies.some(reply => outcomeOf(reply, STRONG, false) !== 'ran')) return this.stage.watchdog.pause(30);
      this.stage.tally.add('stopped scripts', replies.filter(reply => reply!.includes('takes too long')).length);
      for (const key of keys) {
        const damage = await this.#damageOf(key, connection);
        if (damage === undefined) continue;
        const commands = scripts.flat().filter(args => args.includes(key));
        const repeated = commands.slice(-12).map(shownCommand).join('\n  ');
        throw new Finding(`A stopped script has damaged ${shown(key)}: ${damage}\nIt has repeated:\n  ${repeated}`);
      }
      if (rng.chance(0.8)) await connection.call('DEL', ...keys);
    });
    for (const key of keys) this.#pool.replace(key);
  }

  #drawCommands(): Args[] {
    const rng = this.rng;
    const key = this.#pool.pick(rng.pick(KINDS));
    const related = WRITES.filter(command => kindsFor(command).includes(key.kind));
    const others = times(rng.between(0, 4), () => this.#generator.call(rng.pick(related), key));
    return [...this.#generator.fill(key), ...others].filter(args => args.length < 5_000);
  }

  #evaluation(commands: readonly Args[]): Args {
    const mode = this.rng.chance(0.9) ? 'protected' : 'plain';
    const lines = Math.floor(MAX_STEPS[mode] / STEPS_PER_LOG_LINE) - 1;
    const turns = STEPS_PER_LOG_LINE - this.rng.between(1, 100_000);
    return [
      'EVAL',
      SCRIPT,
      '0',
      mode,
      `${lines}`,
      `${turns}`,
      ...commands.flatMap(args => [`${args.length}`, ...args]),
    ];
  }

  async #damageOf(key: string, connection: Connection): Promise<string | undefined> {
    const [payload, contents] = await Promise.all([connection.call('DUMP', key), contentsOf(connection, [key])]);
    if (contents === undefined || outcomeOf(payload, STRONG) !== 'ran') return undefined;
    if (!succeeded(payload)) return `DUMP answers ${shown(payload)}`;
    if (isNull(payload)) return undefined;
    const expiresAtMs = `${Math.max(0, contents[0]!.expiresAtMs)}`;
    const restored = await this.#redis.call('RESTORE', key, expiresAtMs, textOf(payload), 'REPLACE', 'ABSTTL');
    if (!succeeded(restored)) return `Redis refuses its payload with ${shown(restored)}`;
    const [expected] = (await contentsOf(this.#redis, [key]))!;
    await this.#redis.call('DEL', key);
    return differenceOf(expected!, contents[0]!);
  }
}
