import { type ClientAnswer, type ClientFilter, type ClientQuestion, MAX_IDS } from '../../commands/client-questions.ts';
import { CLIENT_TYPES } from '../../commands/client-types.ts';
import { SUBSCRIPTION_KINDS } from '../../commands/subscriptions.ts';
import { CHANNEL_SPACES } from '../../lib/channel-space.ts';

/** Asks a node about its clients, and a piece of the answer. */
export type ClientMessage =
  | { readonly type: 'ask'; readonly id: number; readonly question: ClientQuestion }
  | { readonly type: 'answer'; readonly id: number; readonly answer: ClientAnswer; readonly isLast: boolean };

type Fields = { readonly [field: string]: unknown };

export function parseClientMessage(value: unknown): ClientMessage | undefined {
  const { type, id, question, answer, isLast } = fieldsOf(value);
  if (typeof id !== 'number') return undefined;
  if (type === 'ask') {
    const parsed = parseQuestion(fieldsOf(question));
    return parsed && { type, id, question: parsed };
  }
  if (type !== 'answer' || typeof isLast !== 'boolean') return undefined;
  const { counts, texts } = fieldsOf(answer);
  return isListOf(counts, isCount) && isListOf(texts, isText)
    ? { type, id, answer: { counts, texts }, isLast }
    : undefined;
}

function parseQuestion({
  about,
  space,
  channels,
  kind,
  matching,
  filter,
  id,
  error,
  action,
}: Fields): ClientQuestion | undefined {
  switch (about) {
    case 'subscribers':
      return isOneOf(CHANNEL_SPACES, space) && isListOf(channels, isText) ? { about, space, channels } : undefined;
    case 'names':
      if (!isOneOf(SUBSCRIPTION_KINDS, kind) || !isOptional(matching, isText)) return undefined;
      return { about, kind, ...(matching !== undefined && { matching }) };
    case 'clients':
    case 'kill': {
      const parsed = parseFilter(filter);
      return parsed && { about, filter: parsed };
    }
    case 'unblock':
      if (!isCount(id) || !isOptional(error, isText)) return undefined;
      return { about, id, ...(error !== undefined && { error }) };
    case 'aclfile':
      return action === 'check' || action === 'save' ? { about, action } : undefined;
    default:
      return undefined;
  }
}

/** Returns undefined also for a field that is unknown: without it the filter would mean more clients. */
function parseFilter(value: unknown): ClientFilter | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined;
  const isValid = Object.entries(value).every(([name, wanted]) => FILTERS.get(name)?.(wanted));
  return isValid ? value : undefined;
}

const FILTERS: ReadonlyMap<string, (value: unknown) => boolean> = new Map(
  Object.entries({
    ids: value => isListOf(value, isCount) && value.length <= MAX_IDS,
    type: value => isOneOf(CLIENT_TYPES, value),
    address: isText,
    localAddress: isText,
    user: isText,
    exceptId: isCount,
  } satisfies Record<keyof ClientFilter, (value: unknown) => boolean>),
);

/** The fields of an object; none if the value is anything else. */
function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {};
}

function isText(value: unknown): value is string {
  return typeof value === 'string';
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isOneOf<T>(words: readonly T[], value: unknown): value is T {
  return (words as readonly unknown[]).includes(value);
}

function isListOf<T>(value: unknown, isItem: (item: unknown) => item is T): value is readonly T[] {
  return Array.isArray(value) && value.every(isItem);
}

function isOptional<T>(value: unknown, isIt: (value: unknown) => value is T): value is T | undefined {
  return value === undefined || isIt(value);
}
