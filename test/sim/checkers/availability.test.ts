import { describe, expect, it } from 'vitest';
import { AvailabilityCheck } from '../../../src/sim/checkers/availability.ts';
import type { Violation } from '../../../src/sim/violation.ts';
import type { OperationOutcome } from '../../../src/sim/workloads/operation.ts';
import type { Request } from '../../../src/sim/workloads/workload.ts';

class Clients {
  readonly check = new AvailabilityCheck();

  begin(atMs: number): Request {
    const request: Request = { commands: [], ended: () => {}, describe: () => `get k at ${atMs}` };
    this.check.began(request, atMs);
    return request;
  }

  end(request: Request, atMs: number, outcome: OperationOutcome = 'ok'): void {
    this.check.ended(request, outcome, undefined, atMs);
  }

  /** Operations one after another, each answered after a millisecond. */
  make(count: number, fromMs: number, outcome: OperationOutcome = 'ok'): void {
    for (let i = 0; i < count; i++) this.end(this.begin(fromMs + i), fromMs + i + 1, outcome);
  }

  violations(): readonly Violation[] {
    const violations: Violation[] = [];
    this.check.check(violation => violations.push(violation));
    return violations;
  }
}

describe('The availability checker', () => {
  it('tolerates one failure in a thousand operations, and reports two', () => {
    const clients = new Clients();
    clients.check.open('fault-free');
    clients.make(999, 0);
    clients.make(1, 1_000, 'unavailable');
    expect(clients.violations()).toEqual([]);
    clients.make(1, 1_001, 'refused');
    const [violation] = clients.violations();
    expect(violation).toMatchObject({ kind: 'unavailable' });
    expect(violation!.what).toContain('2 of 1001 operations failed (fault-free)');
    expect(violation!.what).toContain('get k at 1001');
  });

  it.for([
    { mixesTypes: false, failed: 1 },
    { mixesTypes: true, failed: 0 },
  ])('accepts a value that is not an integer only if types are mixed: $mixesTypes', ({ mixesTypes, failed }) => {
    const check = new AvailabilityCheck();
    const request: Request = { commands: [], mixesTypes, ended: () => {}, describe: () => 'incr k' };
    check.open('fault-free');
    check.began(request, 0);
    check.ended(request, 'refused', new Error('ERR value is not an integer or out of range'), 1);
    expect(check.conditions['fault-free']).toEqual({ operations: 1, failed });
  });

  it('counts an error, a lost connection and a late reply as failures, but not a reply just in time', () => {
    const clients = new Clients();
    clients.check.open('fault-free');
    for (const outcome of ['unavailable', 'refused', 'lost'] as const) clients.make(1, 0, outcome);
    clients.end(clients.begin(10), 1_510);
    clients.end(clients.begin(20), 1_519.9);
    expect(clients.check.conditions['fault-free']).toEqual({ operations: 5, failed: 4 });
  });

  it('counts operations without a reply when the window ends, unless they have just started', () => {
    const clients = new Clients();
    clients.check.open('one-down');
    clients.begin(500);
    clients.begin(501);
    clients.check.close(2_000);
    expect(clients.check.conditions['one-down']).toEqual({ operations: 1, failed: 1 });
  });

  it('evaluates a window with one node down separately from others', () => {
    const clients = new Clients();
    clients.check.open('fault-free');
    clients.make(100_000, 0);
    clients.check.close(200_000);
    clients.check.open('one-down');
    clients.make(10, 200_000, 'unavailable');
    expect(clients.violations()).toHaveLength(1);
    expect(clients.violations()[0]!.what).toContain('10 of 10 operations failed (one-down)');
  });

  it('ignores operations that started before the window or outside of any, or are answered after its end', () => {
    const clients = new Clients();
    const early = clients.begin(0);
    clients.check.open('fault-free');
    clients.end(early, 20, 'lost');
    const late = clients.begin(90);
    clients.check.close(100);
    clients.end(late, 101, 'lost');
    clients.make(5, 200, 'lost');
    expect(clients.check.conditions['fault-free']).toEqual({ operations: 0, failed: 0 });
    expect(clients.violations()).toEqual([]);
  });

  it('does not count a reply from the previous window towards the next', () => {
    const clients = new Clients();
    clients.check.open('fault-free');
    const operation = clients.begin(90);
    clients.check.close(100);
    clients.check.open('one-down');
    clients.end(operation, 110, 'lost');
    expect(clients.check.conditions['one-down'].operations).toBe(0);
  });
});
