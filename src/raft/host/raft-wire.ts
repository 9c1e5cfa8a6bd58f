import { z } from 'zod';
import { actor, bytes, fieldsOf, isActor, isBelow, list, natural, parserOf } from '../../lib/message-schemas.ts';
import { Configuration, MAX_MEMBERS } from '../configuration.ts';
import type { Entry, ProposalId } from '../entry.ts';
import { type Message, SHORTAGES } from '../messages.ts';

/** The limit on entries or commands in one message. */
export const MAX_LIST = 65_536;

const configuration = z
  .object({ voters: list(actor, MAX_MEMBERS), learners: list(actor, MAX_MEMBERS) })
  .transform(({ voters, learners }) => new Configuration(voters, learners));
const snapshot = z.object({ index: natural, term: natural, configuration });
const neededAfter = natural.exactOptional();
const leaseRequest = z.object({ origin: actor, sentMs: z.number() });

/** A malformed entry parses as undefined. */
const entries = z.array(z.unknown().transform(parseEntry)).max(MAX_LIST);

function message<const Type extends Message['type'], Fields extends z.ZodRawShape>(type: Type, fields: Fields) {
  return z.object({ type: z.literal(type), ...fields, from: actor, to: actor, term: natural });
}

/** `raft/messages.ts` explains the messages. */
export const raftMessage: z.ZodType<Message> = z.discriminatedUnion('type', [
  message('pre-vote', { lastIndex: natural, lastTerm: natural }),
  message('pre-vote-reply', { granted: z.boolean() }),
  message('vote', { lastIndex: natural, lastTerm: natural, isTransfer: z.boolean() }),
  message('vote-reply', { granted: z.boolean() }),
  message('append', { prevIndex: natural, prevTerm: natural, commit: natural, neededAfter, entries }).refine(
    areConsecutive,
  ),
  message('append-reply', { index: natural }),
  message('append-refused', {
    index: natural,
    hintIndex: natural,
    hintTerm: natural,
    receiving: natural.exactOptional(),
  }),
  message('heartbeat', { commit: natural, round: natural, sentMs: z.number().exactOptional(), neededAfter }),
  message('heartbeat-reply', {
    round: natural,
    last: natural.exactOptional(),
    promised: z.number().exactOptional(),
    request: leaseRequest.exactOptional(),
    shortage: z.enum(SHORTAGES).exactOptional(),
  }),
  message('lease', { request: leaseRequest, durationMs: z.number(), commit: natural }),
  message('snapshot', { chunk: z.object({ snapshot, offset: natural, data: bytes, isLast: z.boolean() }) }),
  message('snapshot-reply', { index: natural, offset: natural }),
  message('timeout-now', {}),
  message('forward', {
    origin: actor,
    floor: natural,
    commands: list(z.object({ number: natural, data: bytes }), MAX_LIST),
  }),
  message('forward-refused', {
    origin: actor,
    number: natural,
    refusal: z.enum(['too-large', 'backlog-full', 'transferring', 'too-many-origins']),
  }),
  message('read', { origin: actor, number: natural }),
  message('read-reply', { origin: actor, number: natural, index: natural }),
  message('stale-term', {}),
]);

export const parseRaftMessage = parserOf(raftMessage);
export const parseSnapshotMeta = parserOf(snapshot);
export const parsePosition = parserOf(z.object({ index: natural, term: natural }));
const parseConfiguration = parserOf(configuration);

function areConsecutive<Append extends { prevIndex: number; entries: (Entry | undefined)[] }>(
  append: Append,
): append is Append & { entries: Entry[] } {
  return append.entries.every((entry, i) => entry?.index === append.prevIndex + 1 + i);
}

export function parseEntry(value: unknown): Entry | undefined {
  const fields = fieldsOf(value) as Partial<Record<string, unknown>> | undefined;
  if (fields === undefined) return undefined;
  const { index, term, kind, data } = fields;
  if (!isNumber(index) || !isNumber(term)) return undefined;
  if (kind === 'empty') return { index, term, kind };
  const proposal = parseProposal(fields['proposal']);
  if (proposal === undefined) return undefined;
  if (kind === 'command') return data instanceof Uint8Array ? { index, term, kind, proposal, data } : undefined;
  const configuration = parseConfiguration(fields['configuration']);
  return kind === 'configuration' && configuration ? { index, term, kind, proposal, configuration } : undefined;
}

function parseProposal(value: unknown): ProposalId | undefined {
  const { origin, number } = (fieldsOf(value) ?? {}) as Partial<Record<string, unknown>>;
  return isActor(origin) && isNumber(number) ? { origin, number } : undefined;
}

function isNumber(value: unknown): value is number {
  return isBelow(value, Number.MAX_SAFE_INTEGER);
}
