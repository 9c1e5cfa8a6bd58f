import { expect, it } from 'vitest';
import { replayable } from '../../../src/tools/aof/replayable.ts';

const LARGE = Buffer.alloc(10 << 20);

/** `*` stands for an argument of 10 MiB. */
function replayed(line: string): readonly string[] {
  const args = line.split(' ').map(word => (word === '*' ? LARGE : Buffer.from(word)));
  return [...replayable(args[0]!.toString(), args)].map(request =>
    request.map(arg => (arg === LARGE ? '*' : arg.toString())).join(' '),
  );
}

it.each([
  ['XADD s NOMKSTREAM maxlen = 1 limit 100 1-1 f v', ['XADD s NOMKSTREAM maxlen = 1 1-1 f v']],
  ['XADD s LIMIT 5 MINID = 1-0 1-1 f v', ['XADD s MINID = 1-0 1-1 f v']],
  ['XADD s 1-1 limit 100', ['XADD s 1-1 limit 100']],
  ['XTRIM s MAXLEN = 1 LIMIT 100', ['XTRIM s MAXLEN = 1']],
  ['RPUSH l a * * b', ['RPUSH l a *', 'RPUSH l * b']],
  ['ZADD z GT CH 1 * 2 *', ['ZADD z GT CH 1 *', 'ZADD z GT CH 2 *']],
  ['DELEX k', ['DEL k']],
  ['MSET a * b *', ['MSET a *', 'MSET b *']],
])('%s in an append-only file is replayed as %j', (logged, requests) => {
  expect(replayed(logged)).toEqual(requests);
});
