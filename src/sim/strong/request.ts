import type { Request } from '../workloads/workload.ts';
import type { Args } from './queue-requests.ts';

/** @param onReply receives a non-error reply. @param ended is always called, with undefined if the reply was lost. */
export function request(
  commands: readonly Args[],
  onReply?: (reply: unknown) => void,
  ended?: (reply: unknown) => void,
): Request {
  return {
    commands: commands.map(args => args.map(arg => Buffer.from(arg))),
    ended: (outcome, reply) => {
      ended?.(reply);
      if (outcome === 'ok') onReply?.(reply);
    },
    describe: () => commands.map(args => args.slice(0, 2).join(' ')).join(', '),
  };
}
