/** A command on one field of a hash, with all that its node had seen of the field. */
export interface FieldCommand {
  readonly kind: 'set' | 'add' | 'delete';
  /** The value of `HSET`, or the amount of `HINCRBY`. */
  readonly number: number;
  /** Its position in the order of dots. */
  readonly stamp: number;
  readonly actor: string;
  readonly seen: ReadonlySet<FieldCommand>;
}

/**
 * The value of a field at a replica that has seen these commands, in whatever order and however often. It is the last
 * `HSET`, unless a deletion has seen that, plus every increment that no `HSET` and no deletion has seen.
 */
export function valueByDefinition(known: ReadonlySet<FieldCommand>): string | undefined {
  const ofKind = (...kinds: FieldCommand['kind'][]): FieldCommand[] => [...known].filter(c => kinds.includes(c.kind));
  const isSeenBy = (others: FieldCommand[], command: FieldCommand): boolean => others.some(o => o.seen.has(command));
  const last = ofKind('set')
    .sort((a, b) => a.stamp - b.stamp || a.actor.localeCompare(b.actor))
    .at(-1);
  const base = last === undefined || isSeenBy(ofKind('delete'), last) ? [] : [last];
  const parts = [...base, ...ofKind('add').filter(increment => !isSeenBy(ofKind('set', 'delete'), increment))];
  return parts.length === 0 ? undefined : String(parts.reduce((sum, { number }) => sum + number, 0));
}
