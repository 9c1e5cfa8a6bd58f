import type { ByteWriter } from '../../lib/byte-writer.ts';
import type { Steps } from '../../lib/steps.ts';
import { VALUE_UNITS } from '../dataset/meter.ts';
import { addRemovals, type Edits, entryOf, newEdits, outermost } from './edits.ts';
import type { JsonNode } from './text/json-node.ts';
import { CLOSE_OBJECT, COMMA, OPEN_OBJECT } from './text/tokens.ts';

const FIRST_CAPACITY = 32;

/** Adds the edits that apply a JSON merge patch (RFC 7396) to a value. */
export function* mergePatch(target: JsonNode, patch: JsonNode, edits: Edits): Steps<void> {
  if (patch.kind !== 'object' || target.kind !== 'object') {
    edits.push({ start: target.start, end: target.end, text: yield* withoutNulls(patch) });
    return;
  }
  const { meter } = patch.text;
  const removed = newEdits(meter);
  const added = meter.writer(FIRST_CAPACITY);
  for (let member = patch.first(); member !== undefined; member = member.next()) {
    if (meter.spend(2 * VALUE_UNITS)) yield;
    const old = target.member(member.nameView());
    if (old === undefined) yield* writeMember(added, member, true);
    else if (member.kind === 'null') removed.push(entryOf(old));
    else yield* mergePatch(old, member, edits);
  }
  addRemovals(edits, target.text, outermost(removed, meter));
  if (added.length === 0) return;
  const text = added.view().subarray(target.size() > removed.length ? 0 : 1);
  edits.push({ start: target.end - 1, end: target.end - 1, text });
}

/** The result of applying a patch to nothing. */
function* withoutNulls(patch: JsonNode): Steps<Buffer> {
  const out = patch.text.meter.writer(FIRST_CAPACITY);
  yield* writeWithoutNulls(out, patch);
  return out.view();
}

function* writeWithoutNulls(out: ByteWriter, patch: JsonNode): Steps<void> {
  if (patch.kind !== 'object') return copy(out, patch, patch.start, patch.end);
  out.u8(OPEN_OBJECT);
  const start = out.length;
  for (let member = patch.first(); member !== undefined; member = member.next())
    yield* writeMember(out, member, out.length > start);
  out.u8(CLOSE_OBJECT);
}

function* writeMember(out: ByteWriter, member: JsonNode, needsComma: boolean): Steps<void> {
  if (member.text.meter.spend(VALUE_UNITS)) yield;
  if (member.kind === 'null') return;
  if (needsComma) out.u8(COMMA);
  copy(out, member, member.entryStart, member.start);
  yield* writeWithoutNulls(out, member);
}

/** Each selected value gets its own copy of the patch, so the price must bound their memory. */
function copy(out: ByteWriter, { text }: JsonNode, start: number, end: number): void {
  text.meter.spend(8 * (end - start));
  text.copyTo(out, start, end);
}
