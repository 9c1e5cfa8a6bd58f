import { writeFileSync } from 'node:fs';
import { createCommandTable } from '../src/commands/all-commands.ts';
import { RedisProcess, requireRedis72 } from '../test/commands/redis-process.ts';
import { elements, textOf } from '../test/compatibility/replies.ts';

const SOURCE =
  'Written by npm run commands:write from COMMAND DOCS and COMMAND INFO of Redis 7.2 (BSD-3-Clause, Salvatore Sanfilippo and contributors).';

/** The index of the tips in a `COMMAND INFO` entry. */
const TIPS_AT = 7;

/** A term such as `O(M*log(N))`, or a sum of them. */
const BOUND = /O\((?:[^()]|\([^()]*\))*\)(?: ?\+ ?O\((?:[^()]|\([^()]*\))*\))*/g;

/**
 * Extracts the first bound from Redis's complexity description. A later bound is preferred to `O(1)`, which then
 * describes one element or the best case.
 */
export function boundIn(complexity: string): string | undefined {
  const bounds = complexity.match(BOUND);
  return bounds?.find(bound => bound !== 'O(1)') ?? bounds?.[0];
}

/** The text of `src/commands/syntax/redis-facts.json`: a line for each command that both Coterie and Redis have. */
export async function redisFacts(redis: RedisProcess): Promise<string> {
  const ask = async (...words: string[]): Promise<string[]> =>
    elements(await redis.run(words.map(word => Buffer.from(word))));
  const lines: string[] = [];
  for (const { fullName } of createCommandTable().withSubcommands) {
    const [, docs] = await ask('COMMAND', 'DOCS', fullName);
    if (docs === undefined) continue;
    const [info] = await ask('COMMAND', 'INFO', fullName);
    const fields = elements(docs).map(textOf);
    const field = (name: string): string | undefined => fields.find((_, i) => i % 2 === 1 && fields[i - 1] === name);
    const tips = elements(elements(info!)[TIPS_AT]!).map(textOf);
    const complexity = boundIn(field('complexity') ?? '');
    const facts = { since: field('since'), complexity, ...(tips.length > 0 && { tips }) };
    lines.push(`    "${fullName}": ${JSON.stringify(facts)}`);
  }
  const commands = `"commands": {\n${lines.join(',\n')}\n  }`;
  return `{\n  "source": "${SOURCE}",\n  ${commands}\n}\n`;
}

if (import.meta.main) {
  requireRedis72();
  const redis = await RedisProcess.start();
  try {
    writeFileSync(new URL('../src/commands/syntax/redis-facts.json', import.meta.url), await redisFacts(redis));
  } finally {
    await redis.stop();
  }
}
