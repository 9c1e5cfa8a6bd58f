import { expect, it } from 'vitest';
import { bulkIn, elementsIn, isNullReply, stringsIn } from '../../../src/protocol/resp/encoded-reply.ts';

it('an encoded array is split into its elements, of every type of RESP2 and RESP3', () => {
  const elements = [
    ...['+OK', '-ERR no', ':-1', '$-1', '*-1', '_', '#t', ',1.5', '(12', '$0\r\n', '*0'],
    ...['$6\r\n\r\n*2\r\n', '=5\r\ntxt:a', '%1\r\n+k\r\n~2\r\n:1\r\n*1\r\n$-1', ':0'],
  ].map(element => `${element}\r\n`);
  const array = Buffer.from(`*${elements.length}\r\n${elements.join('')}`);
  expect([...elementsIn(array)].map(String)).toEqual(elements);
});

it('the strings of a reply are its bulk strings and doubles, at any depth', () => {
  const reply = Buffer.from('*3\r\n$4\r\n$1\r\n\r\n:7\r\n*2\r\n$0\r\n\r\n,1.5\r\n');
  expect([...stringsIn(reply)].map(String)).toEqual(['$1\r\n', '', '1.5']);
});

it('a null is neither an empty string nor a negative number', () => {
  const replies = ['$-1', '*-1', '_', '$0\r\n', ':-1'].map(text => Buffer.from(`${text}\r\n`));
  expect(replies.map(isNullReply)).toEqual([true, true, true, false, false]);
  expect(replies.map(reply => bulkIn(reply)?.length)).toEqual([undefined, undefined, undefined, 0, undefined]);
});
