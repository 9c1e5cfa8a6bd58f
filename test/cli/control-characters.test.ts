// @module-tag slow

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { clientOf } from '../support/clients.ts';
import { configuredServer } from './configured-servers.ts';
import { coterie } from './coterie-process.ts';

const NAME = 'a\x1b]0;title\x07\x9b31m\r\u202eb';
const CONTROL = /(?!\n)[\p{Cc}\u202e]/u;

it.each(['pretty', 'json'])(
  'a key reaches neither the %s log nor the CLI with its control characters',
  async format => {
    const server = await configuredServer(`log-format ${format}`);
    await server.start().ready();
    const client = clientOf(server.port);
    // A save warns of this document.
    await client.call('JSON.SET', NAME, '$', '['.repeat(128) + ']'.repeat(128));
    await client.eval('redis.log(redis.LOG_WARNING, ARGV[1])', 0, `${NAME} logged`);
    const { stderr } = await coterie(['export', '-p', `${server.port}`, join(server.dir, 'exported.rdb')]);
    await server.printed('would refuse this file');
    for (const output of [stderr, server.output]) {
      expect(output).toContain('u009b31m');
      expect(output).not.toMatch(CONTROL);
    }
    if (format === 'json')
      expect(JSON.parse(server.output.split('\n').find(line => line.includes('b logged'))!).text).toBe(
        `${NAME} logged`,
      );
  },
);

it('an error does not repeat the control characters of its cause', async () => {
  const { stderr } = await coterie(['import', '--map', NAME, 'dump.rdb']);
  expect(stderr).toContain('a\\u001b]0;title\\u0007');
  expect(stderr).not.toMatch(CONTROL);
});
