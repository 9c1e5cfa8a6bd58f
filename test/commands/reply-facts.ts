import { boundIn } from '../../scripts/write-redis-facts.ts';
import { elements, textOf } from '../compatibility/replies.ts';

/** What the reply to a line must share with that of Redis: everything but the sentences that describe commands. */
export function factsIn(line: string, reply: string): string {
  if (/^COMMAND (?:DOCS|INFO) /.test(line)) return withoutSentences(reply);
  if (/^\w+ HELP$/.test(line)) return subcommandsIn(reply);
  // Coterie's payloads have the RDB version of Redis 7.0, and so another checksum.
  if (line === 'FUNCTION DUMP') return reply.slice(0, -'vvchecksum\r\n'.length);
  // On a busy machine, a second may pass between two commands.
  if (/^TTL /.test(line))
    return reply.replace(/(?<=^:)\d+/, seconds => `up to ${10 * Math.ceil(Number(seconds) / 10)}`);
  return reply;
}

/** Drops `history`. Keeps only the field name of `summary` and `notes`, and only the bound of `complexity`. */
function withoutSentences(reply: string): string {
  if (!/^[*%~]/.test(reply)) return reply;
  const parts = elements(reply).map((part, i, all) => {
    const field = textOf(all[i - 1] ?? '');
    if (['summary', 'notes', 'history'].includes(field) || ['complexity', 'history'].includes(textOf(part))) return '';
    return field === 'complexity' ? (boundIn(part) ?? '') : withoutSentences(part);
  });
  return `${reply[0]}[${parts.join('')}]`;
}

/** The first word of each status line of a `HELP` that is not indented. Anything but a status line stays whole. */
function subcommandsIn(help: string): string {
  const words = elements(help).flatMap(line => (line.startsWith('+') ? (line.match(/^\+[A-Z]+/) ?? []) : [line]));
  return `${help[0]}${words.toSorted().join(' ')}`;
}
