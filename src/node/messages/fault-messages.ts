import { z } from 'zod';
import { list, natural, type Parsed, parserOf } from '../../lib/message-schemas.ts';

/** Injects or clears a fault: isolates one node, or cuts the link between two. The last order wins. */
const order = z.object({
  /** One node, or two sorted by name. */
  about: list(z.string(), 2).refine(names => names.length > 0),
  down: z.boolean(),
  /** When the order was issued: Unix milliseconds on the issuing node, but after all orders known there. */
  atMs: natural,
});
export type FaultOrder = Parsed<typeof order>;

/** All orders that a node knows. */
const message = z.object({ orders: list(order) });
export type FaultMessage = Parsed<typeof message>;

export const parseFaultMessage = parserOf(message);
