import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { redisFacts } from '../../scripts/write-redis-facts.ts';
import { createCommandTable } from '../../src/commands/all-commands.ts';
import { splitInlineArguments } from '../../src/protocol/resp/inline-arguments.ts';
import { elements, textOf } from '../compatibility/replies.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { Client } from '../node/linked-nodes.ts';
import { Nodes } from '../node/test-nodes.ts';
import { readFile } from '../support/read-file.ts';
import { GROUPS, LONG } from './redis-lines.ts';
import { hasRedis72, RedisProcess } from './redis-process.ts';
import { factsIn } from './reply-facts.ts';

const SETTINGS = { maxmemory: '0', maxclients: '100', save: '', appendonly: 'no' };

function argumentsOf(line: string): Buffer[] {
  const whole = line.replaceAll(/%\d+/g, name => LONG[name] ?? name);
  return splitInlineArguments(Buffer.from(whole)) as Buffer[];
}

/** A client of a new node with the same connection id as the connection to Redis. */
function clientLike(redisId: number): Client {
  const keyspaces = [0, 1, 15].map(db => ({ ...EVENTUAL, db, name: `db${db}` }));
  const nodes = new Nodes({ keyspaces, zone: 'default', settings: new Map(Object.entries(SETTINGS)) });
  nodes.onWallClock = () => nodes.wallOffsetsMs.set('n1', Date.now() - 1_800_000_000_000 - nodes.nowMs);
  return new Client(nodes.bootstrap(1, 100), 'n1', { id: redisId });
}

/** The summaries in a reply to `COMMAND DOCS` in RESP2, also those of subcommands. */
function summariesIn(docs: string): string[] {
  if (!docs.startsWith('*')) return [];
  return elements(docs).flatMap((part, i, all) =>
    textOf(all[i - 1] ?? '') === 'summary' ? [textOf(part)] : summariesIn(part),
  );
}

describe.runIf(hasRedis72())('a session replies like Redis 7.2', () => {
  let redis: RedisProcess;
  let redisId: number;

  beforeAll(async () => {
    redis = await RedisProcess.start('--maxclients', SETTINGS.maxclients);
    redisId = Number((await redis.run(argumentsOf('CLIENT ID'))).slice(1));
  });

  afterAll(() => redis.stop());

  it('with the facts about commands that npm run commands:write fetches', async () => {
    expect(readFile('src/commands/syntax/redis-facts.json')).toBe(await redisFacts(redis));
  });

  it('but describes no command with a summary of Redis', async () => {
    const wordsOf = (text: string): string => text.toLowerCase().replaceAll(/\W+/g, ' ').trim();
    const theirs = new Set(summariesIn(await redis.run(argumentsOf('COMMAND DOCS'))).map(wordsOf));
    const copied = createCommandTable().withSubcommands.filter(each => theirs.has(wordsOf(each.definition.summary)));
    expect(theirs.size).toBeGreaterThan(300);
    expect(copied.map(({ fullName }) => fullName)).toEqual([]);
  });

  for (const protocol of ['2', '3']) {
    it.each(Object.entries(GROUPS))(`in RESP${protocol} %s`, async (_, lines) => {
      const ours = clientLike(redisId);
      for (const line of ['RESET', 'FLUSHALL', `HELLO ${protocol}`]) await redis.run(argumentsOf(line));
      ours.run('HELLO', protocol);
      for (const line of lines) {
        const args = argumentsOf(line);
        const theirs = await redis.run(args);
        expect(`${line} -> ${factsIn(line, ours.run(...args))}`).toBe(`${line} -> ${factsIn(line, theirs)}`);
      }
    });
  }
});
