import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { Request } from '../../engine-host/strong-request.ts';

/**
 * Joins adjacent requests of a batch that `mayShare` into runs, so that each replica decodes and sets up one request for
 * many connections. The commands keep their order.
 */
export function shareRuns(requests: readonly Request[]): readonly Request[] {
  if (requests.length === 1) return requests;
  const shared: Request[] = [];
  for (let from = 0, to = 1; from < requests.length; from = to++) {
    while (to < requests.length && areAlike(requests[from]!, requests[to]!)) to++;
    shared.push(to - from === 1 ? requests[from]! : runOf(requests.slice(from, to)));
  }
  return shared;
}

function areAlike(a: Request, b: Request): boolean {
  if (!a.mayShare || !b.mayShare) return false;
  return a.protocol === b.protocol && a.ttlMs === b.ttlMs && a.selection?.dbIndex === b.selection?.dbIndex;
}

function runOf(parts: readonly Request[]): Request {
  const { protocol, selection, ttlMs } = parts[0]!;
  const commands: (readonly Buffer[])[] = [];
  const resolved: (RegisteredCommand | undefined)[] = [];
  for (const part of parts)
    for (let c = 0; c < part.commands.length; c++) {
      commands.push(part.commands[c]!);
      resolved.push(part.resolved![c]);
    }
  return { protocol, isRead: false, commands, resolved, watched: undefined, selection, ttlMs, parts };
}
