/** A name of a node, zone, keyspace or backup. It is also safe as the name of a file. */
export const IDENTIFIER = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

/** `IDENTIFIER` in words, for error messages and help texts. */
export const IDENTIFIER_RULE = '1 to 64 letters, digits, ".", "_" or "-", beginning with a letter or digit';

/** The results are looked up in maps for each message, and V8 would have to hash a new string first. */
const nodesByActor = new Map<string, string>();
const MAX_CACHED_ACTORS = 1_024;

/** Extracts the node name from an actor. */
export function nodeOfActor(actor: string): string {
  if (nodesByActor.size >= MAX_CACHED_ACTORS) nodesByActor.clear();
  return nodesByActor.getOrInsertComputed(actor, nameIn);
}

function nameIn(actor: string): string {
  return actor.slice(0, actor.lastIndexOf('.'));
}
