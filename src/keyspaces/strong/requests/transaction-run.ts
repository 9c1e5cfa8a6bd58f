import { writeQueued } from '../../../commands/transactions/multi-exec.ts';
import { isArrayReply } from '../../../protocol/resp/encoded-reply.ts';
import { ReplyWriter } from '../../../protocol/resp/reply-writer.ts';
import type { StrongRequest } from '../../strong-request.ts';
import type { Queued } from './channel.ts';

/* A run of transactions exists only on its client's node. In a batch, each transaction is a request of its own. */

/** The requests that the voters get. */
export function expandRuns(batch: readonly Queued[]): readonly StrongRequest[] {
  const requests: StrongRequest[] = [];
  for (const { request } of batch) {
    if (request.transactions === undefined) requests.push(request);
    else requests.push(...request.transactions);
  }
  return requests;
}

/** Longer replies are not worth another copy. */
const MAX_JOINED_BYTES = 4 << 10;

const out = new ReplyWriter();

/**
 * Joins the replies to the transactions of each run. If one has failed, has not run or has a long reply, the run is split
 * instead.
 *
 * @param replies those to the expanded requests.
 * @returns the batch after those splits, and a reply for each of its requests.
 */
export function joinRuns(batch: readonly Queued[], replies: readonly Buffer[]): { batch: Queued[]; replies: Buffer[] } {
  const joined = { batch: [] as Queued[], replies: [] as Buffer[] };
  let at = 0;
  for (let queued of batch) {
    const { transactions } = queued.request;
    let own = replies.slice(at, at + (transactions?.length ?? 1));
    at += own.length;
    // It has timed out.
    if (queued.state === 'ended') continue;
    if (transactions !== undefined && own.every(isShortArray)) own = [replyToRun(transactions, own)];
    else if (transactions !== undefined) queued.channel.split(queued);
    for (const reply of own) {
      queued.state = 'in flight';
      joined.batch.push(queued);
      joined.replies.push(reply);
      queued = queued.next!;
    }
  }
  return joined;
}

function isShortArray(reply: Buffer): boolean {
  return reply.length <= MAX_JOINED_BYTES && isArrayReply(reply);
}

/** All replies from the first `EXEC` to the last. */
function replyToRun(transactions: readonly StrongRequest[], replies: readonly Buffer[]): Buffer {
  for (let i = 0; i < replies.length; i++) {
    if (i > 0) writeQueued(out, transactions[i]!.commands.length);
    out.copy(replies[i]!);
  }
  return out.takeCopy();
}
