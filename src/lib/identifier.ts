/** A name of a node, zone, keyspace or backup. It is also safe as the name of a file. */
export const IDENTIFIER = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

/** `IDENTIFIER` in words, for error messages and help texts. */
export const IDENTIFIER_RULE = '1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or digit';

/** Extracts the node name from an actor. */
export function nodeOfActor(actor: string): string {
  return actor.slice(0, actor.lastIndexOf('.'));
}
