import { describe, expect, it } from 'vitest';
import { RegisteredCommand } from '../../../src/commands/core/registered-command.ts';
import type { Request } from '../../../src/keyspaces/strong-request.ts';
import { isSizeLimitError } from '../../../src/lib/size-limit-error.ts';
import { isLong, SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { applyOn, requestOf, runOn, testMachine } from './test-machine.ts';

const FAILED = 'ERR internal error';
const NOT_A_FLOAT = '-ERR value is not a valid float\r\n';

function zadd(score: Buffer): Request {
  const request = requestOf('ZADD z score m');
  return { ...request, commands: [request.commands[0]!.with(2, score)] };
}

function errorOf(action: () => unknown): unknown {
  try {
    return action();
  } catch (error) {
    return error;
  }
}

it('A number may have 64 KiB, and any length in an entry of 0.5.0', () => {
  const replyTo = (bytes: number, version: 4 | 5) =>
    runOn(testMachine(), ['ZADD', 'z', '1.'.padEnd(bytes, '0'), 'm'], version);
  expect([replyTo(65_536, 5), replyTo(65_537, 5), replyTo(65_537, 4)]).toEqual([':1\r\n', NOT_A_FLOAT, ':1\r\n']);
});

describe('An entry at which 0.5.0 has stopped gets an error, and the next request runs', () => {
  function expectError(score: Buffer): void {
    const machine = testMachine({ commandFailed: () => FAILED });
    expect(applyOn(machine, [zadd(score), requestOf('ZADD z 1 m')], { version: 4 })).toEqual([
      `-${FAILED}\r\n`,
      ':1\r\n',
    ]);
  }

  it('if its score is too long for a string', SLOW, () => expectError(Buffer.alloc(512 << 20)));

  it.runIf(isLong)('if its score is too long for a BigInt', () =>
    expectError(Buffer.alloc(300 << 20, 'f').fill('0x', 0, 2)),
  );
});

describe('A write that throws', () => {
  const tooLong = errorOf(() => 'x'.repeat(2 ** 30));
  const noMemory = new RangeError('Array buffer allocation failed');

  function throwing(error: unknown, when: 'before' | 'after', line: string): () => unknown {
    const machine = testMachine({ commandFailed: () => FAILED });
    applyOn(machine, [requestOf('RPUSH list a')]);
    const { runOnReplica } = RegisteredCommand.prototype;
    const value: typeof runOnReplica = function (this: RegisteredCommand, context) {
      if (when === 'after') runOnReplica.call(this, context);
      throw error;
    };
    plant(RegisteredCommand.prototype, 'runOnReplica', { value });
    return () => applyOn(machine, [requestOf(line)]);
  }

  it('gets an error if it meets a limit of V8 before its first change', () => {
    expect(throwing(tooLong, 'before', 'SET k v')()).toEqual([`-${FAILED}\r\n`]);
  });

  it.each(['SET k v', 'RPUSH list b'])('stops the replica if it has changed a key: %s', line => {
    expect(throwing(tooLong, 'after', line)).toThrow('Invalid string length');
  });

  it('stops the replica if it lacks memory, which the others may have', () => {
    expect(throwing(noMemory, 'before', 'SET k v')).toThrow('allocation failed');
  });

  it('is told apart by the errors of this version of V8', SLOW, () => {
    const overflow = (): number => 1 + overflow();
    const actions = [
      () => 1n << (2n ** 31n),
      () => BigInt('x'.repeat(5_000)),
      () => new ArrayBuffer(2 ** 52),
      overflow,
    ];
    expect(actions.map(action => isSizeLimitError(errorOf(action)))).toEqual([true, true, false, false]);
  });
});
