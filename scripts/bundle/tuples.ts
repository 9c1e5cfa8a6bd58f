import type { RolldownMagicString } from 'rolldown';
import type { ESTree, VisitorObject } from 'rolldown/utils';

/**
 * Rewrites `const [a, b] = [x, y]` as `const a = (x), b = (y)`. Below its top tier, V8 creates the array and an
 * iterator. `var` is left alone, because its values may read the names that it assigns.
 */
export function lowerTuples(output: RolldownMagicString): VisitorObject {
  return {
    VariableDeclaration({ kind, declarations }) {
      if (kind === 'const' || kind === 'let') for (const declarator of declarations) split(declarator, output);
    },
  };
}

function split({ id, init }: ESTree.VariableDeclarator, output: RolldownMagicString): void {
  if (id.type !== 'ArrayPattern' || init?.type !== 'ArrayExpression') return;
  const names = id.elements.flatMap(element => (element?.type === 'Identifier' ? element.name : []));
  const values = init.elements.filter(element => element !== null && element.type !== 'SpreadElement');
  const counts = new Set([names, values, id.elements, init.elements].map(list => list.length));
  if (counts.size > 1 || names.length === 0) return;
  // Only the text between the values is replaced, because other passes edit the values.
  let at = id.start;
  for (const [i, { start, end }] of values.entries()) {
    output.overwrite(at, start, `${i === 0 ? '' : '), '}${names[i]} = (`);
    at = end;
  }
  output.overwrite(at, init.end, ')');
}
