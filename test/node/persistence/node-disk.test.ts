import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import type { Disk, DiskDone } from '../../../src/lib/ports/disk.ts';
import { UNLIMITED_SPACE } from '../../../src/lib/ports/space-account.ts';
import { NodeDisk } from '../../../src/node/persistence/node-disk.ts';
import { SLOW } from '../../support/long.ts';
import { until } from '../../support/until.ts';

/**
 * A disk that completes flushes only when the test triggers it.
 *
 * @param hasOpenBatch whether all callers share one flush; otherwise each requests its own.
 */
function silentDisk(hasOpenBatch = false) {
  const asked: DiskDone[] = [];
  const disk = {
    failure: undefined,
    space: UNLIMITED_SPACE,
    pendingBytes: 1,
    backlogBytes: 1,
    pendingChanges: 1,
    get openBatch() {
      return hasOpenBatch ? 0 : asked.length;
    },
    flush: (done: DiskDone) => void asked.push(done),
  };
  const logged: string[] = [];
  const say = (text: string) => void logged.push(text);
  const log = { info: say, warn: say, error: say };
  const limits = { flushIntervalMs: 60_000, maxPendingBytes: 100 };
  const nodeDisk = new NodeDisk(disk as unknown as Disk, limits, { log, wallMs: () => 0 });
  const pass = (fromMs: number, toMs: number) => {
    for (let ms = fromMs; ms <= toMs; ms += 20) nodeDisk.tick(ms);
  };
  return { asked, disk, nodeDisk, pass, logged };
}

describe('An unresponsive disk', () => {
  it('lets each flush fail after 6 s, and calls no caller back twice', () => {
    const { asked, nodeDisk, pass } = silentDisk();
    const outcomes: string[] = [];
    nodeDisk.tick(1_000);
    nodeDisk.flush(isDurable => outcomes.push(`first ${isDurable}`));
    pass(1_020, 4_000);
    nodeDisk.flush(isDurable => outcomes.push(`second ${isDurable}`));
    pass(4_020, 6_980);
    expect(outcomes).toEqual([]);
    nodeDisk.tick(7_000);
    expect(outcomes).toEqual(['first false']);
    for (const done of asked) done(undefined);
    expect(outcomes).toEqual(['first false', 'second true']);
  });

  it('gets one flush request for all callers in a tick, but a separate one for those that clients wait for', () => {
    const { asked, nodeDisk } = silentDisk(true);
    const outcomes: string[] = [];
    const flush = (name: string, isAwaited: boolean) => nodeDisk.flush(() => outcomes.push(name), isAwaited);
    nodeDisk.tick(0);
    flush('a', true);
    flush('b', true);
    expect(asked).toHaveLength(1);
    flush('c', false);
    expect(asked).toHaveLength(2);
    nodeDisk.tick(20);
    flush('d', false);
    expect(asked).toHaveLength(3);
    asked[0]!(undefined);
    expect(outcomes).toEqual(['a', 'b']);
    // A flush that has completed is not shared with later callers.
    flush('e', true);
    expect(asked).toHaveLength(4);
    for (const done of asked.slice(1)) done(undefined);
    expect(outcomes).toEqual(['a', 'b', 'c', 'd', 'e']);
  });

  it('that completes flushes out of order gives each caller the result of its own flush', () => {
    const { asked, nodeDisk } = silentDisk();
    const outcomes: string[] = [];
    for (const name of ['first', 'second', 'third']) nodeDisk.flush(isDurable => outcomes.push(`${name} ${isDurable}`));
    const [first, second, third] = asked;
    second!({ kind: 'full', message: 'no room' });
    first!(undefined);
    third!({ kind: 'full', message: 'no room' });
    expect(outcomes).toEqual(['second false', 'first true', 'third false']);
    nodeDisk.tick(60_000);
    expect(outcomes).toHaveLength(3);
  });

  it('keeps no reference to callers that were called back', SLOW, async () => {
    setFlagsFromString('--expose-gc');
    const collectGarbage = runInNewContext('gc') as () => void;
    const { asked, nodeDisk, pass } = silentDisk();
    nodeDisk.tick(0);
    /** A caller whose callback refers to a record. */
    const ask = (): WeakRef<Buffer> => {
      const record = Buffer.alloc(1_000);
      nodeDisk.flush(() => record.fill(1));
      return new WeakRef(record);
    };
    const record = ask();
    pass(20, 6_000);
    await until('the record is gone', async () => {
      collectGarbage();
      return record.deref() === undefined;
    });
    expect(asked).toHaveLength(1);
  });

  it('gets no other flush request until it has responded: those fail at the next tick', () => {
    const { asked, nodeDisk, pass } = silentDisk();
    const outcomes: string[] = [];
    const flush = (name: string) => nodeDisk.flush(isDurable => outcomes.push(`${name} ${isDurable}`));
    nodeDisk.tick(0);
    flush('first');
    pass(20, 5_980);
    flush('second');
    nodeDisk.tick(6_000);
    flush('third');
    expect([outcomes, asked.length]).toEqual([['first false'], 2]);
    nodeDisk.tick(6_020);
    expect(outcomes).toEqual(['first false', 'third false']);
    asked[0]!(undefined);
    flush('fourth');
    nodeDisk.tick(6_040);
    for (const done of asked.slice(1)) done(undefined);
    expect(outcomes).toEqual(['first false', 'third false', 'second true', 'fourth true']);
  });

  it('has a limited number of waiting callers: the flushes of others fail at the next tick', SLOW, () => {
    const { asked, nodeDisk } = silentDisk();
    let declined = 0;
    for (let i = 0; i < 300_000; i++) nodeDisk.flush(isDurable => (declined += isDurable ? 0 : 1));
    nodeDisk.tick(0);
    expect(asked.length).toBeLessThan(263_000);
    expect(declined).toBe(300_000 - asked.length);
  });

  it('makes the node refuse writes until it has responded, which is logged once', () => {
    const { asked, nodeDisk, pass, logged } = silentDisk();
    nodeDisk.tick(0);
    nodeDisk.flush(() => {});
    pass(20, 5_980);
    expect([nodeDisk.refusal, logged]).toEqual([undefined, []]);
    pass(6_000, 6_020);
    expect(nodeDisk.refusal).toBe('MISCONF Errors writing to the data directory: the disk does not answer');
    asked[0]!(undefined);
    expect([nodeDisk.refusal, logged]).toEqual([
      undefined,
      [
        'cannot write to the data directory: writes are rejected until it recovers',
        'the data directory accepts writes again',
      ],
    ]);
  });

  it('does not count as hung while its backlog falls', () => {
    const { disk, nodeDisk, pass } = silentDisk();
    disk.backlogBytes = 1_000;
    nodeDisk.flush(() => {});
    for (let ms = 0; ms < 60_000; ms += 2_000) {
      pass(ms, ms + 1_980);
      disk.backlogBytes--;
    }
    expect(nodeDisk.refusal).toBe(undefined);
  });

  it('does not count as hung because the process was blocked, and no flush fails', () => {
    const { nodeDisk, pass } = silentDisk();
    const outcomes: boolean[] = [];
    nodeDisk.flush(isDurable => outcomes.push(isDurable));
    pass(0, 1_000);
    nodeDisk.tick(600_000);
    expect([nodeDisk.refusal, outcomes]).toEqual([undefined, []]);
  });
});
