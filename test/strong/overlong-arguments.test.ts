import { describe, expect, it } from 'vitest';
import { RegisteredCommand } from '../../src/commands/core/registered-command.ts';
import type { Request } from '../../src/engine-host/strong-request.ts';
import { isSizeLimitError } from '../../src/lib/size-limit-error.ts';
import { ListpackBuilder } from '../../src/protocol/rdb/listpack-builder.ts';
import { Payload } from '../../src/protocol/rdb/payload.ts';
import { LONG_ONLY, SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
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

describe('An entry of 0.5.0 has no limit on the length of', () => {
  const PADDING = ' '.repeat(70_000);

  it('a shebang, whose script stays usable', () => {
    const [machine, call] = [testMachine(), ['EVAL', `#!lua${PADDING}\nreturn redis.call('INCR', 'n')`, '0']];
    const replies = ([4, 5] as const).map(version => runOn(machine, call, version));
    expect(replies).toEqual([':1\r\n', ':2\r\n']);
    expect(runOn(testMachine(), call, 5)).toContain('Invalid script shebang');
  });

  it("a library's first line", () => {
    const call = ['FUNCTION', 'LOAD', `#!lua name=l${PADDING}\nredis.register_function('f', function() end)`];
    expect(runOn(testMachine(), call, 4)).toBe('$1\r\nl\r\n');
    expect(runOn(testMachine(), call, 5)).toContain('Invalid library metadata');
  });

  it.each(['XCLAIM s ? c 0 1', 'XCLAIM s g c 0 1 ?', 'XGROUP SETID s ? 0'])('the error of %s', line => {
    const requests = ['XGROUP CREATE s g 0 MKSTREAM', line.replace('?', 'x'.repeat(70_000))].map(requestOf);
    const isWhole = (version: 4 | 5) => applyOn(testMachine(), requests, { version })[1]!.length > 70_000;
    expect([isWhole(4), isWhole(5)]).toEqual([true, false]);
  });

  /** An RDB string of less than 16 KiB. */
  function listpackOf(...elements: readonly string[]): readonly Buffer[] {
    const builder = new ListpackBuilder();
    for (const element of elements) builder.add(Buffer.from(element));
    const bytes = builder.finish();
    return [Buffer.of(0x40 | (bytes.length >> 8), bytes.length), bytes];
  }

  function restore(encoding: number, value: readonly Buffer[], version: 4 | 5): string {
    const payload = Payload.of(encoding, value);
    payload.addBlocks(0, payload.blocks);
    const request = requestOf('RESTORE k 0');
    const commands = [[...request.commands[0]!, payload.seal()]];
    return applyOn(testMachine(), [{ ...request, commands }], { version })[0]!;
  }

  it('a score in a payload', () => {
    expect(restore(17, listpackOf('m', '1.'.padEnd(5_000, '0')), 4)).toBe('+OK\r\n');
  });

  it("an integer in a stream's payload", () => {
    const node = listpackOf('1'.padStart(30, '0'), ...'0 1 f 0 2 1 0 v 4'.split(' '));
    const value = [Buffer.of(1, 16), Buffer.alloc(16), ...node, Buffer.of(1, 1, 0, 0)];
    expect([restore(15, value, 4), restore(15, value, 5)]).toEqual(['+OK\r\n', '-ERR Bad data format\r\n']);
  });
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

  it('if its score is too long for a BigInt', LONG_ONLY, () =>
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
