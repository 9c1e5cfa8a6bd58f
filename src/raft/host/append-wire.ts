import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import { isActor, isBelow } from '../../lib/message-schemas.ts';
import type { Entry } from '../entry.ts';
import type { Message, MessageOf } from '../messages.ts';
import { MAX_LIST } from './raft-wire.ts';

type CommandEntry = Entry & { readonly kind: 'command' };

/**
 * The two messages that every write needs have a binary form, which is cheaper than MessagePack and a schema.
 *
 *     message    from · to · term · 0 and a reply, or 1 and an append
 *     reply      index
 *     append     previous index · previous term · commit · 0, or 1 and `neededAfter` · entries u32, then each entry
 *     entry      term · origin · proposal number · command (u32 length)
 *
 * Members and origins are text (u16 length), 0 and 1 are u8, and other numbers are f64.
 */
export type AppendMessage =
  MessageOf<'append-reply'> | (Omit<MessageOf<'append'>, 'entries'> & { readonly entries: readonly CommandEntry[] });

export function hasBinaryForm(message: Message): message is AppendMessage {
  if (message.type === 'append') return message.entries.every(({ kind }) => kind === 'command');
  return message.type === 'append-reply';
}

export function writeAppend(out: ByteWriter, message: AppendMessage): void {
  out.text(message.from);
  out.text(message.to);
  out.natural(message.term);
  out.u8(Number(message.type === 'append'));
  if (message.type === 'append-reply') return out.natural(message.index);
  const { prevIndex, prevTerm, commit, neededAfter, entries } = message;
  out.natural(prevIndex);
  out.natural(prevTerm);
  out.natural(commit);
  out.u8(Number(neededAfter !== undefined));
  if (neededAfter !== undefined) out.natural(neededAfter);
  out.u32(entries.length);
  for (const { term, proposal, data } of entries) {
    out.natural(term);
    out.text(proposal.origin);
    out.natural(proposal.number);
    out.bytes(data);
  }
}

/** The commands are views of the input. @throws MalformedMessageError */
export function readAppend(input: ByteReader): AppendMessage {
  const from = readActor(input);
  const to = readActor(input);
  const term = readNatural(input);
  if (input.u8() === 0) return { from, to, term, type: 'append-reply', index: readNatural(input) };
  const prevIndex = readNatural(input);
  const prevTerm = readNatural(input);
  const commit = readNatural(input);
  const retention = input.u8() === 0 ? undefined : { neededAfter: readNatural(input) };
  const count = input.u32();
  if (count > MAX_LIST) throw new MalformedMessageError(`Cannot read an append: it has ${count} entries`);
  const entries: CommandEntry[] = [];
  for (let i = 1; i <= count; i++) entries.push(readEntry(input, prevIndex + i));
  return { from, to, term, type: 'append', prevIndex, prevTerm, commit, entries, ...retention };
}

function readEntry(input: ByteReader, index: number): CommandEntry {
  const term = readNatural(input);
  const proposal = { origin: readActor(input), number: readNatural(input) };
  return { index, term, kind: 'command', proposal, data: input.bytes() };
}

function readActor(input: ByteReader): string {
  const actor = input.name();
  if (!isActor(actor)) throw new MalformedMessageError('Cannot read an actor: it is empty or too long');
  return actor;
}

function readNatural(input: ByteReader): number {
  const value = input.f64();
  if (!isBelow(value, Number.MAX_SAFE_INTEGER))
    throw new MalformedMessageError(`Cannot read ${value} as a natural number`);
  // Lets V8 store it as a small integer, instead of boxing it in each entry.
  return Math.trunc(value);
}
