import { describe, expect, it } from 'vitest';
import { DIRECT_HANDLERS } from '../../../src/scripting/compiled/command-call.ts';
import { DirectReply } from '../../../src/scripting/direct/direct-handler.ts';
import { CommandMemory } from '../../../src/types/dataset/command-memory.ts';
import { SLOW, seedCount } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { fuzzCalls } from './random-calls.ts';

it.each(Array.from({ length: seedCount(100, 1) }, (_, i) => i + 1))(
  "every direct handler agrees with its command's own on the random calls of seed %i",
  SLOW,
  seed => expect(fuzzCalls(seed).directCommands.size).toBe(DIRECT_HANDLERS.size),
);

describe('The random calls find', SLOW, () => {
  const BUGS: Readonly<Record<string, readonly [target: object, name: string, bug: PropertyDescriptor]>> = {
    'a wrong charge for a reply': [DirectReply.prototype, 'length', { get: () => 5 }],
    'a wrong reply after a fallback': [DirectReply.prototype, 'encode', { value: () => Buffer.from(':0\r\n') }],
    'a reply beyond the working memory': [CommandMemory.prototype, 'fits', { value: () => true }],
  };

  it.each(Object.keys(BUGS))('%s', name => {
    plant(...BUGS[name]!);
    expect(() => fuzzCalls(1)).toThrow(/The handlers differ|deep-equal/);
  });
});
