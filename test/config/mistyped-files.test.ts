import { describe, expect, it } from 'vitest';
import { configure } from '../../src/cli/server/configure.ts';
import { parseAclFile } from '../../src/commands/acl/acl-file.ts';
import { TABLE } from '../../src/commands/execution/command-lookup.ts';
import { ConfigError } from '../../src/config/config.ts';
import { decodeConfigFile } from '../../src/config/config-text.ts';
import { parseConfig } from '../../src/config/parse-config.ts';
import { parseDirectives } from '../../src/config/redis/directive-syntax.ts';

const yaml = (text: string) =>
  parseConfig({ flags: {}, env: {}, file: { name: 'c.yaml', text }, machine: { hostname: 'h', addresses: [] } });

const errorOf = {
  yaml: (text: string) => (yaml(text) as ConfigError).problems.join(),
  acl: (text: string) => parseAclFile(Buffer.from(text).toString('latin1'), TABLE),
  conf: (text: string) =>
    configure(parseDirectives(text, 'redis.conf'), {}).catch(({ lines }: { lines: string[] }) => lines.join()),
};

describe.each(['\n', '\r\n', '\r'])('With the line end %j', end => {
  it('a YAML file is read beyond its first comment', () => {
    expect(yaml(['# Settings', 'port: 7000', 'password: sesame', ''].join(end))).toMatchObject({
      port: 7000,
      password: 'sesame',
    });
  });

  it('errors have their line numbers', () => {
    expect(yaml(`# Settings${end}prot: 1`)).toEqual(new ConfigError([expect.stringMatching(/^c.yaml:2: /)]));
    expect(decodeConfigFile(Buffer.from(`a${end}b${end}\xe9`, 'latin1'))).toMatchObject({ line: 3 });
  });
});

it.each<[keyof typeof errorOf, string, string]>([
  ['conf', 'requirepass\u00a0sesame', 'redis.conf:1 (contains a no-break space, U+00A0): no such directive'],
  ['conf', 'port 1\n\ufeffrequirepass sesame', 'redis.conf:2 (contains a byte-order mark, U+FEFF): no such directive'],
  ['conf', 'requirepass=sesame', 'redis.conf:1: no such directive'],
  ['conf', 'requirepass"sesame" x', 'redis.conf:1: no such directive'],
  ['conf', 'requirepass\nsesame', 'redis.conf:2: no such directive'],
  ['conf', 'join a:1 requirepass sesame', 'this value (not shown)'],
  ['conf', 'maxmemory 1\u200bgb', 'a zero-width space, U+200B'],
  ['conf', 'appendonly yes\u00a0', 'appendonly (contains a no-break space, U+00A0): expected yes or no'],
  ['conf', 'user ann on +@all\u00a0>sesame', 'a no-break space'],
  ['conf', 'user ann on +@all>sesame', 'Unknown command'],
  ['yaml', 'port: 1\n\ufeffpassword: sesame', 'a byte-order mark'],
  ['yaml', 'port: 1\npassword:\u00a0sesame', 'a no-break space'],
  ['yaml', '{ password:sesame }', 'c.yaml:1: no such setting'],
  ['yaml', 'port: 1\n  password sesame', 'this value (not shown)'],
  ['acl', 'user ann on >sesame allkey', 'line 1: allkey: Syntax error'],
  ['acl', 'user ann on sesame ~*', 'line 1: word 4 (not shown'],
  ['acl', 'user ann on (+get sesame)', 'line 1: word 4 (not shown'],
  ['acl', 'user default\u00a0on >sesame', 'line 1 (contains a no-break space, U+00A0)'],
  ['acl', 'user a\n\ufeffuser b >sesame', 'line 2 (contains a byte-order mark, U+FEFF)'],
])('the error for the %s file %j names the cause, and not the password', async (kind, text, expected) => {
  const error = await errorOf[kind](text);
  expect(error).toContain(expected);
  expect(error).not.toContain('sesame');
});
