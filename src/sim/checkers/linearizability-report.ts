import { type ClientOperation, outcomeOf, type PartialHistory } from './linearizability-history.ts';
import { keysOf } from './linearizability-model.ts';
import type { Obstacle } from './linearizability-search.ts';
import type { Command, Reply } from './redis-commands/command.ts';

/** How many of the latest operations are shown, and how many that wrote what the unexplained reply contains. */
const LATEST_SHOWN = 10;
const SOURCES_SHOWN = 5;
/** How many of the replies that would have been possible are shown. */
const REPLIES_SHOWN = 3;

/**
 * Explains why a history is not linearizable: the operation at which every order fails, and those around it.
 *
 * @param isProven whether the search was exhaustive.
 */
export function explain(
  history: readonly ClientOperation[],
  { certain }: PartialHistory,
  { position, replies }: Obstacle,
  isProven: boolean,
): string {
  const operation = certain[position]?.operation;
  if (operation === undefined) return 'The search has not met an obstacle yet.';
  const keys = keysTouchedBy(operation);
  const possible = replies.slice(0, REPLIES_SHOWN).map(formatReply);
  if (replies.length > REPLIES_SHOWN) possible.push('other replies');
  return [
    `No order of the operations on ${keys.join(', ')} ${isProven ? 'explains' : 'was found that explains'} the reply marked with >.`,
    `In each order${isProven ? '' : ' so far'} that explains the ${position} replies before it, it would be ${possible.join(' or ')}.`,
    ...operationsAround(history, operation, keys),
  ].join('\n');
}

function operationsAround(
  history: readonly ClientOperation[],
  unexplained: ClientOperation,
  keys: readonly string[],
): readonly string[] {
  const earlier = history.filter(
    each =>
      each !== unexplained &&
      each.sentMs <= unexplained.repliedMs! &&
      keysTouchedBy(each).some(key => keys.includes(key)),
  );
  const values = stringsIn(unexplained.reply!);
  const sources = earlier.filter(each => argumentsOf(each).some(argument => values.has(argument)));
  const latest = [...earlier].sort((a, b) => endOf(a) - endOf(b));
  const shown = new Set([unexplained, ...sources.slice(-SOURCES_SHOWN), ...latest.slice(-LATEST_SHOWN)]);
  return history
    .filter(each => shown.has(each))
    .map(each => `${each === unexplained ? '>' : ' '} ${formatOperation(each)}`);
}

function endOf({ repliedMs, sentMs }: ClientOperation): number {
  return repliedMs ?? sentMs;
}

function commandsOf({ command, queued }: ClientOperation): readonly Command[] {
  return command[0] === 'EXEC' ? queued : [command];
}

function keysTouchedBy(operation: ClientOperation): readonly string[] {
  return [...new Set(commandsOf(operation).flatMap(keysOf))];
}

function argumentsOf(operation: ClientOperation): readonly string[] {
  return commandsOf(operation).flatMap(([, ...args]) => args);
}

function stringsIn(reply: Reply): ReadonlySet<string> {
  if (Array.isArray(reply)) return new Set(reply.flatMap(each => [...stringsIn(each)]));
  return new Set(typeof reply === 'string' ? [reply] : []);
}

/** Formats an operation as one line: request and reply times, connection, command and reply. */
export function formatOperation(operation: ClientOperation): string {
  const { connection, command, queued, sentMs, repliedMs, reply } = operation;
  const commands = command[0] === 'EXEC' ? [['MULTI'], ...queued, command] : [command];
  const answer = reply === undefined ? 'no reply' : formatReply(reply);
  const outcome = outcomeOf(operation);
  const meaning = { completed: '', indeterminate: ' (may happen at any time, or never)', refused: ' (never happens)' };
  return `${formatMs(sentMs)}–${formatMs(repliedMs)} ms ${connection}: ${commands.map(each => each.join(' ')).join('; ')} → ${answer}${meaning[outcome]}`;
}

function formatMs(ms: number | undefined): string {
  return (ms?.toFixed(2) ?? '').padStart(9);
}

function formatReply(reply: Reply): string {
  if (reply === null) return 'nil';
  if (Array.isArray(reply)) return `[${reply.map(formatReply).join(', ')}]`;
  if (typeof reply === 'object') return `-${(reply as { error: string }).error}`;
  // The search has replaced values that no client saw.
  return String(reply).replace(/\0+/g, '<unseen>');
}
