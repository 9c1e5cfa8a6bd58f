import { expect, it } from 'vitest';
import { arrayElements } from '../../../src/protocol/resp/array-elements.ts';

it('an encoded array is split into its elements, of every type of RESP2 and RESP3', () => {
  const elements = [
    ...['+OK', '-ERR no', ':-1', '$-1', '*-1', '_', '#t', ',1.5', '(12', '$0\r\n', '*0'],
    ...['$6\r\n\r\n*2\r\n', '=5\r\ntxt:a', '%1\r\n+k\r\n~2\r\n:1\r\n*1\r\n$-1', ':0'],
  ].map(element => `${element}\r\n`);
  const array = Buffer.from(`*${elements.length}\r\n${elements.join('')}`);
  expect([...arrayElements(array)].map(String)).toEqual(elements);
});
