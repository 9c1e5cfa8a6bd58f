import { describe, expect, it } from 'vitest';
import { createCommandTable } from '../../../src/commands/all-commands.ts';
import { arityOf, parseUsage } from '../../../src/commands/syntax/argument-syntax.ts';
import { newClient } from '../../node/linked-nodes.ts';

describe('The usage of a command', () => {
  it('has choices, tokens, groups and repetitions', () => {
    expect(parseUsage('(key value)... [EX seconds|KEEPTTL] [ID name...]')).toEqual([
      {
        name: 'key_value',
        type: 'block',
        isMultiple: true,
        parts: [
          { name: 'key', type: 'key' },
          { name: 'value', type: 'string' },
        ],
      },
      {
        name: 'seconds_keepttl',
        type: 'oneof',
        isOptional: true,
        parts: [
          { name: 'seconds', type: 'integer', token: 'EX' },
          { name: 'keepttl', type: 'pure-token', token: 'KEEPTTL' },
        ],
      },
      { name: 'name', type: 'string', token: 'ID', isMultiple: true, isOptional: true },
    ]);
    for (const wrong of ['[key', 'key]', 'a|b']) expect(() => parseUsage(wrong)).toThrow('Cannot parse');
  });

  it.for([
    ['', 1],
    ['key (LEFT|RIGHT) COUNT count', 5],
    ['key (NX|EX seconds)', -3],
    ['key [count]', -2],
    ['key (field value)...', -4],
  ] as const)('"%s" implies the arity %d', ([usage, arity]) => {
    expect(arityOf(usage, 1)).toBe(arity);
  });

  it('is known for every command with arguments, and can be parsed', () => {
    for (const command of createCommandTable().all) {
      for (const { arity, definition, fullName } of command.subcommands?.all ?? [command]) {
        const ownWords = fullName.split('|').length;
        const takesNone = arity === ownWords || ['quit'].includes(fullName);
        expect([fullName, parseUsage(definition.usage ?? '').length > 0]).toEqual([fullName, !takesNone]);
      }
    }
  });

  it('is in HELP, above the summary', () => {
    const lines = '+GET [<count>]\r\n+    Show the latest slow commands: 10 by default, all for -1.\r\n+LEN\r\n';
    expect(newClient().run('SLOWLOG', 'HELP')).toContain(lines);
  });

  it('is in COMMAND DOCS in the format of Redis', () => {
    const reply = newClient().run('COMMAND', 'DOCS', 'get');
    const key =
      '*8\r\n$4\r\nname\r\n$3\r\nkey\r\n$4\r\ntype\r\n$3\r\nkey\r\n$12\r\ndisplay_text\r\n$3\r\nkey\r\n$14\r\nkey_spec_index\r\n:0\r\n';
    expect(reply.endsWith(`$9\r\narguments\r\n*1\r\n${key}`)).toBe(true);
  });
});
