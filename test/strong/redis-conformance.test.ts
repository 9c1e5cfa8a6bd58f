import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createCommandTable } from '../../src/commands/all-commands.ts';
import { splitInlineArguments } from '../../src/protocol/resp/inline-arguments.ts';
import { GROUPS, LONG } from '../commands/redis-lines.ts';
import { hasRedis72, RedisProcess } from '../commands/redis-process.ts';
import { factsIn } from '../commands/reply-facts.ts';
import { executeAlone } from '../node/execute-alone.ts';
import { Nodes } from '../node/test-nodes.ts';
import { FUNCTION_GROUPS } from './function-lines.ts';
import { HASH_AND_SET_GROUPS } from './hash-and-set-lines.ts';
import { ORDERED_GROUPS } from './redis-lines.ts';
import { SCRIPT_GROUPS } from './script-lines.ts';
import { STREAM_GROUPS } from './stream-lines.ts';
import { STRONG, StrongClient } from './strong-nodes.ts';

const TABLE = createCommandTable();

function argumentsOf(line: string): Buffer[] {
  const whole = line.replaceAll(/%\d+/g, name => LONG[name] ?? name);
  return splitInlineArguments(Buffer.from(whole)) as Buffer[];
}

/** The groups that have only commands on data. */
const COMMON_GROUPS = Object.entries(GROUPS).filter(([, lines]) =>
  lines.every(line => TABLE.lookupCall(argumentsOf(line))?.runsInStateMachine === true),
);

const STRONG_GROUPS = {
  ...ORDERED_GROUPS,
  ...HASH_AND_SET_GROUPS,
  ...SCRIPT_GROUPS,
  ...FUNCTION_GROUPS,
  ...STREAM_GROUPS,
};

describe.runIf(hasRedis72())('a strong keyspace replies like Redis 7.2', () => {
  let redis: RedisProcess;

  beforeAll(async () => {
    redis = await RedisProcess.start();
  });

  afterAll(() => redis.stop());

  for (const protocol of ['2', '3']) {
    it.each([...COMMON_GROUPS, ...Object.entries(STRONG_GROUPS)])(`in RESP${protocol} %s`, async (_, lines) => {
      const nodes = new Nodes({ keyspaces: [STRONG], defaultKeyspace: 3 }).bootstrap(1, 100);
      const ours = new StrongClient(nodes, 'n1');
      for (const line of ['RESET', 'FLUSHALL', `HELLO ${protocol}`]) await redis.run(argumentsOf(line));
      ours.send(`HELLO ${protocol}`);
      ours.replies();
      for (const line of lines) {
        const args = argumentsOf(line);
        const theirs = await redis.run(args);
        nodes.wallOffsetsMs.set('n1', Date.now() - 1_800_000_000_000 - nodes.nowMs);
        executeAlone(ours.session, args);
        // A time slice may end with this command.
        nodes.settle();
        expect(`${line} -> ${factsIn(line, ours.replies())}`).toBe(`${line} -> ${factsIn(line, theirs)}`);
      }
    });
  }

  it('in many groups of commands', () => {
    expect(COMMON_GROUPS.length).toBeGreaterThan(5);
  });
});
