import { endOfReply } from '../commands/redis-process.ts';

/** The consecutive replies in `text`, starting at an offset. */
export function split(text: string, from = 0): string[] {
  const replies: string[] = [];
  for (let at = from; at < text.length;) {
    const found = endOfReply(text, at);
    // An array lacks its end if the servers have sent different numbers of replies.
    const end = found < 0 ? text.length : found;
    replies.push(text.slice(at, end));
    at = end;
  }
  return replies;
}

/** The elements of an array, a set, or a map, whose keys and values follow each other. */
export function elements(reply: string): string[] {
  return split(reply, reply.indexOf('\r\n') + 2);
}

/** The text of a string, an integer or an error. */
export function textOf(reply: string): string {
  const end = reply.indexOf('\r\n');
  return reply[0] === '$' ? reply.slice(end + 2, -2) : reply.slice(1, end);
}
