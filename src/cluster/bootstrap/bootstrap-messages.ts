import { z } from 'zod';
import {
  actor,
  db,
  host,
  list,
  name,
  orNothing,
  type Parsed,
  parserOf,
  port,
  uint32,
} from '../../lib/message-schemas.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { MAX_MEMBERS } from '../topology/cluster.ts';
import { cluster, regionLimit } from '../topology/topology-wire.ts';
import type { SharedKeyspace } from './shared-keyspaces.ts';

/** A candidate's bus address, for nodes that have not met it yet. */
export type CandidateAddress = readonly [name: NodeName, host: string, port: number];

/** A candidate in a proposal. The actor identifies the process that must promise. */
export type NamedActor = readonly [name: NodeName, actor: string];

/** Identifies a proposal. Each actor numbers its proposals in ascending order, so stale ones can be recognised. */
const proposal = z.object({ actor, number: uint32 });
export type ProposalId = Parsed<typeof proposal>;

const nonce = z.string().max(32);
const namedActors = list<NamedActor>(z.tuple([name, actor]), MAX_MEMBERS);

/**
 * The bootstrap messages. Earlier releases called the bootstrap "founding", and the word survives where peers or users
 * depend on it: the control message kind `founding`, the field `founders`, the INFO field `founded`, the console state
 * `unfounded`, and error texts.
 *
 * - `hello`: a node without a cluster announces itself and the candidates met since its last `hello`, periodically all
 *   of them. A cluster member treats it as a join request, and responds `welcome`, `wait` or `refused` with its nonce.
 * - `propose` → `promise` → `welcome`: see `bootstrap.ts`. A node resends its `promise` to query the outcome, which is
 *   `welcome` or `withdraw`.
 */
const body = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('hello'),
    nonce,
    keyspaces: list<SharedKeyspace>(z.tuple([db, z.union([uint32, z.literal('all')])]), 256),
    candidates: list<CandidateAddress>(z.tuple([name, host, port]), MAX_MEMBERS).optional(),
    /** The member that this node replaces. */
    replaces: orNothing(name).optional(),
    preset: orNothing(name).optional(),
    regionLimit: orNothing(regionLimit).optional(),
    dataset: orNothing(z.object({ digest: name, token: name.optional() })).optional(),
  }),
  z.object({ type: z.literal('propose'), number: uint32, members: namedActors }),
  z.object({ type: z.literal('promise'), number: uint32 }),
  z.object({ type: z.literal('withdraw'), number: uint32 }),
  z.object({
    type: z.literal('welcome'),
    /** The nonce of the `hello` being answered; empty when announcing the outcome of a proposal. */
    nonce,
    cluster,
    /** The proposal that created the cluster, and the processes that promised it. */
    proposal,
    founders: namedActors,
  }),
  /** `cluster` carries the topology that will admit the waiting node, so that the node can prepare for it. */
  z.object({ type: z.literal('wait'), nonce, cluster: cluster.optional() }),
  z.object({ type: z.literal('refused'), nonce, reason: z.string().max(1_024) }),
]);
export type BootstrapBody = Parsed<typeof body>;

/** The envelope names the sending and the receiving process. Any other process drops the message. */
const message = z.object({ from: actor, to: actor }).and(body);
export type BootstrapMessage = Parsed<typeof message>;

export const parseBootstrapMessage = parserOf(message);
