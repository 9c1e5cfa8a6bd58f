import type { Steps } from '../../lib/steps.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { Meter } from '../../types/dataset/meter.ts';
import type { DatasetContext } from './context.ts';

const UNITS_PER_ELEMENT = 64;

/** Makes a command's handler from a generator. See `runMetered`. */
export function metered(
  run: (context: DatasetContext, meter: Meter) => Steps<void>,
): (context: DatasetContext) => void {
  return context => runMetered(context.keys, context.reply, meter => run(context, meter));
}

/** Runs steps that yield when their meter says so, one in each time slice. An error replaces their reply so far. */
export function runMetered(keys: DatasetKeys, reply: ReplyWriter, begin: (meter: Meter) => Iterator<void, void>): void {
  const meter = new Meter(keys.memory);
  const steps = begin(meter);
  const replyStart = reply.byteLength;
  const runSlice = (): boolean => {
    try {
      return steps.next().done === true;
    } catch (error) {
      reply.truncate(replyStart);
      throw error;
    } finally {
      chargeSlice(keys, meter);
    }
  };
  keys.searchInSlices(Number.POSITIVE_INFINITY, runSlice, () => {});
}

/** Passes the metered work on to the budgets of the entry and of a calling script. */
export function chargeSlice(keys: DatasetKeys, meter: Meter): void {
  keys.countVisits(Math.ceil(meter.endSlice() / UNITS_PER_ELEMENT));
}
