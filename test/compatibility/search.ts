import type { Comparison, Exchange } from './comparison.ts';
import { areEquivalent, callOf, isLoneRead, KNOWN_DIFFERENCES, withShortestNumbers } from './known-differences.ts';
import { RandomCommands } from './random-commands.ts';
import { RandomScripts } from './random-scripts.ts';

interface Subject {
  readonly db: number;
  readonly isStrong: boolean;
  /** Most commands are of this group. */
  readonly group?: string;
}

/** What is compared. */
export const SUBJECTS: readonly Subject[] = [
  { db: 0, isStrong: false },
  { db: 2, isStrong: false },
  ...['string', 'hash', 'set', 'sorted-set', 'geo'].map(group => ({
    db: 0,
    isStrong: false,
    group,
  })),
  { db: 3, isStrong: true },
  ...['string', 'bitmap', 'hyperloglog', 'hash', 'list', 'set', 'sorted-set', 'geo', 'stream', 'scripting'].map(
    group => ({
      db: 3,
      isStrong: true,
      group,
    }),
  ),
];
export const PROTOCOLS = ['2', '3'] as const;

export interface Outcome {
  /** How many commands have been compared. */
  readonly commands: number;
  /** The first command whose reply is neither Redis's nor listed, with both replies. */
  readonly difference: string | undefined;
}

/** Compares the random commands of one seed, until one has left different keys. */
export async function compareSeed(
  comparison: Comparison,
  seed: number,
  { db, isStrong, group }: Subject,
  protocol: string,
): Promise<Outcome> {
  const exchanges = await comparison.run(new RandomCommands(seed, db, isStrong, group).sequence(), db, protocol);
  for (const [commands, exchange] of exchanges.entries()) {
    const call = callOf(exchange);
    if (areEquivalent(call)) {
      // The two servers have popped different members.
      if (call.name === 'spop' && call.redis !== call.coterie) return { commands, difference: undefined };
      continue;
    }
    const known = KNOWN_DIFFERENCES.find(each => each.covers(call));
    if (known === undefined) return { commands, difference: describe(exchange) };
    if (known.changesKeys && !isLoneRead(call)) return { commands, difference: undefined };
  }
  return { commands: exchanges.length, difference: undefined };
}

const SCRIPTS_PER_SEED = 50;

/** Compares the random scripts of one seed. */
export async function compareScripts(comparison: Comparison, seed: number, protocol: string): Promise<Outcome> {
  const scripts = new RandomScripts(seed);
  const sources = Array.from({ length: SCRIPTS_PER_SEED }, () => Buffer.from(scripts.next()).toString('latin1'));
  const exchanges = await comparison.run(
    sources.map(source => ['EVAL', source, '0']),
    3,
    protocol,
  );
  const different = exchanges.find(
    ({ redis, coterie }) =>
      withShortestNumbers(redis) !== withShortestNumbers(coterie) &&
      !(isOfNaN(redis) && isOfNaN(coterie)) &&
      // A known difference: scripts may modify the libraries.
      !redis.includes('Attempt to modify a readonly table'),
  );
  // The lines before the last one are the same in all scripts.
  const difference = different && describe({ ...different, args: different.args[1]!.split('\n').slice(-1) });
  return { commands: exchanges.length, difference };
}

/** The sign of NaN depends on the CPU in Redis, and not in Coterie. */
function isOfNaN(reply: string): boolean {
  return /nan/i.test(reply);
}

const MAX_SHOWN = 300;

function describe({ args, redis, coterie }: Exchange): string {
  const [command, theirs, ours] = [args, redis, coterie].map(part => JSON.stringify(part).slice(0, MAX_SHOWN));
  return `${command}\n  Redis:   ${theirs}\n  Coterie: ${ours}`;
}
