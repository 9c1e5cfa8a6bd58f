import { RolldownMagicString } from 'rolldown';
import { parseAst } from 'rolldown/parseAst';
import { Visitor } from 'rolldown/utils';
import { lowerFieldDeclarations } from './field-declarations.ts';
import { moveIntoFunction } from './function-scope.ts';
import { lowerPrivateMembers } from './private-members.ts';
import { lowerTuples } from './tuples.ts';

/** Rewrites the chunks of one program into forms that V8 runs faster (decision 0038). */
export function lower(chunks: readonly string[]): string[] {
  let classCount = 0;
  return chunks.map(code => {
    const program = parseAst(code);
    const output = new RolldownMagicString(code);
    new Visitor({
      ...lowerPrivateMembers(output, () => classCount++),
      ...lowerFieldDeclarations(output),
      ...lowerTuples(output),
    }).visit(program);
    moveIntoFunction(output, program);
    return output.toString();
  });
}
