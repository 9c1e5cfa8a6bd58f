import { CommandError } from '../../protocol/resp/command-error.ts';
import { VALUE_UNITS } from '../../types/dataset/meter.ts';
import { Document } from '../../types/json/document.ts';
import { addRemovals, entryOf, newEdits, outermost } from '../../types/json/edits.ts';
import { select } from '../../types/json/path/select.ts';
import type { JsonKind } from '../../types/json/text/json-node.ts';
import type { DatasetCommand } from '../core/command.ts';
import { metered } from '../core/metered.ts';
import { wrongArity } from '../syntax/errors.ts';
import { JSON_REMOVE, NO_KEY, pathIn } from './json-command.ts';

const DEL: DatasetCommand = {
  ...JSON_REMOVE,
  name: 'json.del',
  usage: 'key [path]',
  event: 'json.del',
  summary: 'Delete the values at a path',
  run: metered(function* ({ args, keys, reply }, meter) {
    const { segments } = pathIn(args[2], meter);
    const document = new Document(keys, args[1]!, meter);
    if (!document.exists) return reply.integer(0);
    if (segments.length === 0) return reply.integer(Number(keys.remove(args[1]!, 'json.del')));
    const entries = newEdits(meter);
    for (const node of yield* select(document.root, segments)) {
      entries.push(entryOf(node));
      if (meter.spend(VALUE_UNITS)) yield;
    }
    const removed = outermost(entries, meter);
    const edits = newEdits(meter);
    addRemovals(edits, document.root.text, removed);
    yield* document.edit(edits);
    // As in Redis, the key goes with the last element or member of the root.
    if (removed.length > 0 && !document.root.hasChildren) keys.remove(args[1]!, 'json.del');
    else document.save();
    reply.integer(removed.length);
  }),
};

const CLEARED: Partial<Record<JsonKind, Buffer>> = {
  array: Buffer.from('[]'),
  object: Buffer.from('{}'),
  number: Buffer.from('0'),
};

const CLEAR: DatasetCommand = {
  ...JSON_REMOVE,
  name: 'json.clear',
  usage: 'key [path]',
  summary: 'Empty the arrays and objects at a path, and set its numbers to 0',
  run: metered(function* ({ args, keys, reply }, meter) {
    if (args.length > 3) throw new CommandError(wrongArity('json.clear'));
    const { segments } = pathIn(args[2], meter);
    const document = new Document(keys, args[1]!, meter);
    if (!document.exists) throw new CommandError(NO_KEY);
    const edits = newEdits(meter);
    for (const node of yield* select(document.root, segments)) {
      const text = CLEARED[node.kind];
      if (text !== undefined && (node.isContainer ? node.hasChildren : Number(node.value()) !== 0))
        edits.push({ start: node.start, end: node.end, text });
      if (meter.spend(VALUE_UNITS)) yield;
    }
    const cleared = outermost(edits, meter);
    yield* document.edit(cleared);
    document.save();
    reply.integer(cleared.length);
  }),
};

export const DEL_CLEAR_COMMANDS: readonly DatasetCommand[] = [DEL, { ...DEL, name: 'json.forget' }, CLEAR];
