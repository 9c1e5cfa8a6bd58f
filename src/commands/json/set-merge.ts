import type { Steps } from '../../lib/steps.ts';
import { sum } from '../../lib/sum.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { type Codec, CompactList, itemsAt, type Sequence } from '../../types/dataset/compact-list.ts';
import { VALUE_UNITS } from '../../types/dataset/meter.ts';
import { requireDisk } from '../../types/dataset/require-disk.ts';
import { requireMemory } from '../../types/dataset/require-memory.ts';
import { Document } from '../../types/json/document.ts';
import { newEdits, orderOf, outermost } from '../../types/json/edits.ts';
import { checkDepth, checkName } from '../../types/json/limits.ts';
import { mergePatch } from '../../types/json/merge-patch.ts';
import { select } from '../../types/json/path/select.ts';
import { isSingular, type Path } from '../../types/json/path/syntax.ts';
import { counterpartsOf, JsonNode, rootOf } from '../../types/json/text/json-node.ts';
import { FLOAT_FORMATS, type FloatFormat } from '../../types/json/text/numbers.ts';
import { type CanonicalJson, parseJson } from '../../types/json/text/parse-json.ts';
import { COLON, COMMA } from '../../types/json/text/tokens.ts';
import type { DatasetCommand } from '../core/command.ts';
import { metered } from '../core/metered.ts';
import { keywordIn } from '../syntax/arguments.ts';
import { SYNTAX_ERROR, wrongArity } from '../syntax/errors.ts';
import { JSON_WRITE, pathIn } from './json-command.ts';

interface SetOptions {
  condition?: 'nx' | 'xx';
  floatFormat?: FloatFormat;
}

const SET: DatasetCommand = {
  ...JSON_WRITE,
  name: 'json.set',
  usage: 'key path value [NX|XX] [FPHA type]',
  summary: 'Set the values at a path, or create a document',
  run: metered(function* ({ args, keys, reply }, meter) {
    const { condition, floatFormat } = parseSetOptions(args);
    const path = pathIn(args[2], meter);
    const document = new Document(keys, args[1]!, meter);
    const value = yield* parseJson(args[3]!, meter, floatFormat);
    if (!(yield* setAt(document, path, value, condition))) return reply.nullBulk();
    document.save();
    reply.ok();
  }),
};

function parseSetOptions(args: readonly Buffer[]): SetOptions {
  const options: SetOptions = {};
  for (let i = 4; i < args.length; i++) {
    const option = keywordIn(args[i]!, ['nx', 'xx', 'fpha']);
    if (option === 'fpha' && options.floatFormat === undefined) {
      if (++i === args.length) throw new CommandError(wrongArity('json.set'));
      const name = keywordIn(args[i]!, ['fp16', 'bf16', 'fp32', 'fp64']);
      if (name === undefined) throw new CommandError('ERR invalid FPHA type');
      options.floatFormat = FLOAT_FORMATS[name];
    } else if ((option === 'nx' || option === 'xx') && options.condition === undefined) options.condition = option;
    else throw new CommandError(SYNTAX_ERROR);
  }
  return options;
}

/** @returns whether anything was set. */
function* setAt(document: Document, path: Path, value: CanonicalJson, condition?: 'nx' | 'xx'): Steps<boolean> {
  const nodes = document.exists ? yield* select(document.root, path.segments) : [];
  if (nodes.length === 0) return condition !== 'xx' && (yield* create(document, path, value));
  if (condition === 'nx') return false;
  yield* path.segments.length === 0 ? document.replace(value.text) : replaceAll(document, nodes, value);
  return true;
}

function* replaceAll(document: Document, nodes: Sequence<JsonNode>, value: CanonicalJson): Steps<void> {
  const edits = newEdits(document.meter);
  for (const { start, end, depth } of nodes) {
    checkDepth(depth + value.depth);
    edits.push({ start, end, text: value.text });
    if (document.meter.spend(VALUE_UNITS)) yield;
  }
  yield* document.edit(edits);
}

/** Creates the root, or one member of an existing object. @returns false if there is no such object. */
function* create(document: Document, { segments }: Path, value: CanonicalJson): Steps<boolean> {
  if (segments.length === 0) {
    yield* document.replace(value.text);
    return true;
  }
  const member = yield* newMemberAt(document.exists ? document.root : undefined, segments);
  if (member === undefined) return false;
  const { parent, name } = member;
  checkName(name.length);
  checkDepth(segments.length + value.depth);
  const text = Buffer.concat([Buffer.of(COMMA), name, Buffer.of(COLON), value.text]);
  yield* document.edit([
    { start: parent.end - 1, end: parent.end - 1, text: text.subarray(parent.hasChildren ? 0 : 1) },
  ]);
  return true;
}

/** Where a path that selects nothing would add a member. @throws CommandError if no such path can. */
function* newMemberAt(
  root: JsonNode | undefined,
  segments: Path['segments'],
): Steps<{ readonly parent: JsonNode; readonly name: Buffer } | undefined> {
  const last = segments.at(-1)!.selectors[0]!;
  if (root === undefined) throw new CommandError('ERR new objects must be created at the root');
  if (!segments.every(isSingular)) throw new CommandError('ERR wrong static path');
  if (last.kind !== 'name') throw new CommandError('ERR array index out of range');
  const [parent] = yield* select(root, segments.slice(0, -1));
  return parent?.kind === 'object' ? { parent, name: last.name } : undefined;
}

/** `setAt` for a key that `JSON.MSET` repeats. As in Redis, the path selects in the document before the command. */
function* setAgain(document: Document, path: Path, value: CanonicalJson): Steps<boolean> {
  const { segments } = path;
  const { storedRoot } = document;
  if (segments.length === 0) return yield* setAt(document, path, value);
  const selected = storedRoot === undefined ? [] : yield* select(storedRoot, segments);
  if (selected.length === 0)
    return (yield* newMemberAt(storedRoot, segments)) !== undefined && (yield* setAt(document, path, value, 'nx'));
  if (segments.every(isSingular)) return yield* setAt(document, path, value, 'xx');
  const nodes = yield* counterpartsOf(selected, storedRoot!, document.root);
  yield* replaceAll(document, nodes, value);
  return nodes.length > 0;
}

/** The objects of a small `Document` with one change, and their garbage. */
const DOCUMENT_BYTES = 4_096;

const MSET: DatasetCommand = {
  ...JSON_WRITE,
  name: 'json.mset',
  usage: '(key path value)...',
  keys: { first: 1, last: -1, step: 3 },
  summary: 'Set values in several documents atomically',
  run: metered(function* ({ args, keys, reply }, meter) {
    if (args.length % 3 !== 1) throw new CommandError(wrongArity('json.mset'));
    const documents = new Map<string, Document>();
    let areAllSet = true;
    for (let i = 1; i < args.length; i += 3) {
      const name = args[i]!.toString('latin1');
      const set = documents.has(name) ? setAgain : setAt;
      const document = documents.get(name) ?? new Document(keys, args[i]!, meter);
      if (!documents.has(name)) meter.memory.hold(DOCUMENT_BYTES + name.length, 'heap');
      documents.set(name, document);
      if (!(yield* set(document, pathIn(args[i + 1], meter), yield* parseJson(args[i + 2]!, meter)))) areAllSet = false;
      if (meter.spendLinear(10 * VALUE_UNITS + name.length)) yield;
    }
    requireMemory(keys, sum(Array.from(documents.values(), ({ growth }) => growth)));
    requireDisk(keys, sum(Array.from(documents.values(), ({ writtenBytes }) => writtenBytes)));
    for (const document of documents.values()) {
      document.saveUnchecked();
      keys.commit();
      if (meter.spendLinear(10 * VALUE_UNITS + document.root.end)) yield;
    }
    if (areAllSet) reply.ok();
    else reply.nullBulk();
  }),
};

const MERGE: DatasetCommand = {
  ...JSON_WRITE,
  name: 'json.merge',
  usage: 'key path value',
  summary: 'Apply a merge patch to the values at a path',
  run: metered(function* ({ args, keys, reply }, meter) {
    const path = pathIn(args[2], meter);
    const document = new Document(keys, args[1]!, meter);
    const value = yield* parseJson(args[3]!, meter);
    const nodes = document.exists ? yield* select(document.root, path.segments) : [];
    if (nodes.length > 0) yield* mergeInto(document, nodes, value);
    // As in Redis, a patch without a target is stored as it is, with its nulls.
    else if (!(yield* create(document, path, value))) return reply.nullBulk();
    document.save();
    reply.ok();
  }),
};

type Target = Pick<JsonNode, 'start' | 'end' | 'depth'>;

const TARGETS: Codec<Target> = {
  write(out, { start, end, depth }) {
    out.u32(start);
    out.u32(end);
    out.u8(depth);
  },
  read: input => ({ start: input.u32(), end: input.u32(), depth: input.u8() }),
};

function* mergeInto(document: Document, nodes: Sequence<JsonNode>, value: CanonicalJson): Steps<void> {
  const { meter } = document;
  const patch = yield* rootOf(value.text, meter);
  const targets = new CompactList(TARGETS, meter.memory);
  for (const { start, end, depth } of nodes) {
    checkDepth(depth + value.depth);
    targets.push({ start, end, depth });
    if (meter.spend(VALUE_UNITS)) yield;
  }
  if (outermost(targets, meter).length === targets.length) return yield* patchAll(document, targets, patch);
  // The edits of nested targets would conflict, so these are patched one by one. Going backwards keeps their starts valid.
  for (const target of itemsAt(targets, orderOf(targets, meter).reverse())) yield* patchAll(document, [target], patch);
}

function* patchAll(document: Document, targets: Iterable<Target>, patch: JsonNode): Steps<void> {
  const edits = newEdits(document.meter);
  for (const { start, depth } of targets) {
    yield* mergePatch(new JsonNode(document.root.text, start, start, depth), patch, edits);
    if (document.meter.spend(VALUE_UNITS)) yield;
  }
  yield* document.edit(edits);
}

export const SET_MERGE_COMMANDS: readonly DatasetCommand[] = [SET, MSET, MERGE];
