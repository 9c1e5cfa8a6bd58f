import { writeFileSync } from 'node:fs';
import { createCommandTable } from '../src/commands/all-commands.ts';
import { CATEGORIES } from '../src/commands/syntax/command-details.ts';
import { EVENT_LETTERS } from '../src/protocol/redis/keyspace-event-flags.ts';
import { hasRedis8, REDIS_8 } from '../test/commands/redis-8.ts';
import { RedisProcess } from '../test/commands/redis-process.ts';
import { hasValkey, VALKEY } from '../test/commands/valkey.ts';
import { elements, textOf } from '../test/compatibility/replies.ts';

const SOURCE = 'Written by npm run commands:write: the names that Redis 8.8 or Valkey 9.1 knows, and Coterie lacks.';

const ALPHABET = [...'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ'];

async function namesOf(program: string) {
  const server = await RedisProcess.startProgram(program);
  const run = (...words: string[]) => server.run(words.map(word => Buffer.from(word)));
  try {
    const eventClasses: string[] = [];
    for (const letter of ALPHABET)
      if ((await run('CONFIG', 'SET', 'notify-keyspace-events', letter)).startsWith('+')) eventClasses.push(letter);
    return {
      commands: elements(await run('COMMAND', 'LIST')).map(name => textOf(name).toLowerCase()),
      categories: elements(await run('ACL', 'CAT')).map(textOf),
      eventClasses,
    };
  } finally {
    await server.stop();
  }
}

/** The text of `src/protocol/redis/absent-names.json`. */
export async function absentNames(): Promise<string> {
  const theirs = await Promise.all([REDIS_8, VALKEY].map(namesOf));
  const ours = {
    commands: createCommandTable().withSubcommands.map(({ fullName }) => fullName),
    categories: CATEGORIES,
    eventClasses: [...EVENT_LETTERS, 'A'],
  };
  const lines = (['commands', 'categories', 'eventClasses'] as const).map(kind => {
    const absent = new Set(theirs.flatMap(names => names[kind]));
    for (const name of ours[kind]) absent.delete(name);
    return `  "${kind}": ${JSON.stringify([...absent].sort())}`;
  });
  return `{\n  "source": "${SOURCE}",\n${lines.join(',\n')}\n}\n`;
}

if (import.meta.main) {
  if (!hasRedis8() || !hasValkey()) {
    console.error('This needs Redis 8.8 and Valkey 9.1: run scripts/install-test-tools.sh');
    process.exit(1);
  }
  writeFileSync(new URL('../src/protocol/redis/absent-names.json', import.meta.url), await absentNames());
}
