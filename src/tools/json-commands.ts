import type { KeylessCommand } from '../commands/core/module-type.ts';
import { Meter } from '../types/dataset/meter.ts';
import { ChunkedText } from '../types/json/text/chunked-text.ts';
import { JsonNode } from '../types/json/text/json-node.ts';
import { BACKSLASH } from '../types/json/text/tokens.ts';

const LETTER_U = 0x75;
const PART_BYTES = 1 << 20;
/** The children that one command adds. The server looks up each member, within its limit on steps. */
const MAX_MEMBERS = 256;
const MAX_ELEMENTS = 4_096;

/** Stored text is valid, and is traversed once for each level. */
class Unmetered extends Meter {
  override spend(): boolean {
    return false;
  }
}

/** Commands that build a document from its start to its end. None is much longer than `partBytes`. */
export function jsonCommands(chunks: readonly Buffer[], partBytes = PART_BYTES): Iterable<KeylessCommand> {
  return create(new JsonNode(new ChunkedText(chunks, new Unmetered())), '$', ['JSON.SET', '$'], partBytes);
}

/** @param command puts its last argument, which is missing, at `path`. */
function* create(node: JsonNode, path: string, command: KeylessCommand, partBytes: number): Generator<KeylessCommand> {
  const isLong = node.end - node.start > partBytes;
  if (isLong && node.kind === 'string') {
    yield [...command, '""'];
    for (const part of partsOfString(node.view(), partBytes)) yield ['JSON.STRAPPEND', path, part];
    return;
  }
  if (!isLong || !node.isContainer) return yield [...command, node.view()];
  const isArray = node.kind === 'array';
  yield [...command, isArray ? '[]' : '{}'];
  let index = 0;
  for (const run of runsOf(node, partBytes)) {
    const first = run[0]!;
    if (run.length === 1) {
      const inner = `${path}[${isArray ? index : first.nameView()}]`;
      yield* create(first, inner, isArray ? ['JSON.ARRAPPEND', path] : ['JSON.SET', inner], partBytes);
    } else if (isArray) yield ['JSON.ARRAPPEND', path, ...run.map(element => element.view())];
    else {
      const members = node.text.view(first.entryStart, run.at(-1)!.end);
      yield ['JSON.MERGE', path, Buffer.concat([Buffer.from('{'), members, Buffer.from('}')])];
    }
    index += run.length;
  }
}

/** Divides a JSON string into JSON strings, between two characters or escapes. */
function* partsOfString(quoted: Buffer, partBytes: number): Generator<Buffer> {
  const [quote, text] = [quoted.subarray(0, 1), quoted.subarray(1, -1)];
  const continuesCharacter = (at: number): boolean => (text[at]! & 0xc0) === 0x80;
  for (let start = 0, end = 0; start < text.length; start = end) {
    do end += text[end] !== BACKSLASH ? 1 : text[end + 1] === LETTER_U ? 6 : 2;
    while (end < text.length && (end - start < partBytes || continuesCharacter(end)));
    yield Buffer.concat([quote, text.subarray(start, end), quote]);
  }
}

/** Groups the children of a container. A large one is alone, and so is a member whose nulls a merge would drop. */
function* runsOf(parent: JsonNode, partBytes: number): Generator<readonly JsonNode[]> {
  const isArray = parent.kind === 'array';
  const maxLength = isArray ? MAX_ELEMENTS : MAX_MEMBERS;
  const run: JsonNode[] = [];
  for (let child = parent.first(); child !== undefined; child = child.next()) {
    const isAlone = child.end - child.start > partBytes || (!isArray && child.view().includes('null'));
    if (run.length > 0 && (isAlone || child.end - run[0]!.entryStart > partBytes)) yield run.splice(0);
    run.push(child);
    if (isAlone || run.length === maxLength) yield run.splice(0);
  }
  if (run.length > 0) yield run;
}
