import { z } from 'zod';
import { list, natural, type Parsed, parserOf } from '../../membership/wire.ts';

/**
 * An order from a fault command: one node is isolated from all others, or the link between two nodes is cut, or that
 * ends. Of two orders about the same nodes the later one counts.
 */
const order = z.object({
  /** One node, or two sorted by name. */
  about: list(z.string(), 2).refine(names => names.length > 0),
  down: z.boolean(),
  /**
   * When the order was given: Unix milliseconds on the node that ran the command, but later than all orders known
   * there.
   */
  atMs: natural,
});
export type DrillOrder = Parsed<typeof order>;

/** All orders that a node knows. */
const message = z.object({ orders: list(order) });
export type DrillMessage = Parsed<typeof message>;

export const parseDrillMessage = parserOf(message);
