import { describe, expect, it, onTestFinished } from 'vitest';
import { createCommandTable } from '../../src/commands/all-commands.ts';
import { UserRules } from '../../src/commands/permissions/user-rules.ts';
import { elements, textOf } from '../compatibility/replies.ts';
import { hasRedis72, RedisProcess } from './redis-process.ts';

const TABLE = createCommandTable();

describe('An ACL rule for a command that Coterie lacks', () => {
  it('changes nothing, and is not passed on to other nodes', () => {
    const rules = UserRules.read('on +@all -migrate -get +PSYNC -cluster|reset (-pfdebug +set)', TABLE);
    expect(rules.text).toBe(UserRules.read('on +@all -get (+set)', TABLE).text);
  });

  it.runIf(hasRedis72())('is accepted exactly if Redis accepts it', async () => {
    const redis = await RedisProcess.start();
    onTestFinished(() => redis.stop());
    const run = (...words: string[]): Promise<string> => redis.run(words.map(word => Buffer.from(word)));
    const names = elements(await run('COMMAND', 'LIST')).map(textOf);
    const others = ['migrat', 'module|lod', 'cluster|met', 'move|key', 'move|', 'debug|segfault', 'module|load|x'];
    const different: string[] = [];
    for (const rule of [...names, ...others].flatMap(name => [`+${name}`, `-${name}`])) {
      const isAccepted = (await run('ACL', 'SETUSER', 'ann', 'reset', rule)).startsWith('+');
      if (isAccepted !== UserRules.parse([rule], TABLE) instanceof UserRules) different.push(rule);
    }
    expect(different).toEqual([]);
  });
});
