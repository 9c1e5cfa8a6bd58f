import { expect, it } from 'vitest';
import { SessionTokens } from '../../../src/node/cluster/session-tokens.ts';
import { ObservedVersions } from '../../../src/node/connection/observed-versions.ts';

function memoriesAt(epoch: number, tokens = new SessionTokens([1, 2])): ObservedVersions {
  return new ObservedVersions({ epoch, tokens, firstOf: db => db, get: () => undefined });
}

it('a node accepts no session from one that knows a later ring', () => {
  let token = '';
  memoriesAt(5).save(made => {
    token = made!;
  });
  expect([5, 6].map(epoch => memoriesAt(epoch).restore(token))).toEqual([undefined, undefined]);
  expect(memoriesAt(4).restore(token)).toMatch(/^STALE this node has not learned of the last ring change/);
  expect(memoriesAt(5, new SessionTokens([3, 4])).restore(token)).toMatch(/^ERR the session token is invalid/);
});
