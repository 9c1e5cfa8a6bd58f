import type { RolldownMagicString } from 'rolldown';
import { type ESTree, Visitor } from 'rolldown/utils';

/**
 * Moves the body of a module into a function. There V8 tracks which variables are reassigned, and compiles the others
 * as constants. At the top level it does that only for a `const` that is not exported.
 *
 *     import { a } from "./a.js";        import { a } from "./a.js";
 *                                        const [b] = ((a) => {
 *     function b() { return a; }         function b() { return a; }
 *                                        return [b]; })(a);
 *     export { b };                      export { b };
 *
 * The module must be a chunk as Rolldown prints it, outside any import cycle, and without top-level `await`. Imports
 * and exports are read once, so they are no longer live bindings.
 *
 * @throws if the module exports a variable that it reassigns.
 */
export function moveIntoFunction(output: RolldownMagicString, program: ESTree.Program): void {
  const code = output.original;
  const textOf = ({ start, end }: ESTree.Span): string => code.slice(start, end);
  const imports = program.body.filter(node => node.type === 'ImportDeclaration');
  const exports = program.body.filter(node => node.type === 'ExportNamedDeclaration');
  const imported = new Set(imports.flatMap(node => node.specifiers.map(({ local }) => textOf(local))));
  const exported = new Set(exports.flatMap(node => node.specifiers.map(({ local }) => textOf(local))));
  const [variable] = exported.intersection(reassignedIn(program, textOf));
  if (variable !== undefined) throw new Error(`Cannot export ${variable} from a chunk: it is reassigned`);

  const [parameters, results] = [[...imported].join(', '), [...exported.difference(imported)].join(', ')];
  for (const { start, end } of [...imports, ...exports]) output.remove(start, end);
  output.prepend(`${imports.map(textOf).join('\n')}\nconst [${results}] = ((${parameters}) => {`);
  output.append(`\nreturn [${results}];\n})(${parameters});\n${exports.map(textOf).join('\n')}\n`);
}

/** The top-level variables whose names occur in the target of an assignment, in whichever scope. */
function reassignedIn(program: ESTree.Program, textOf: (span: ESTree.Span) => string): Set<string> {
  const assigned = new Set<string>();
  function addNames(target: ESTree.Node): void {
    if (target.type === 'MemberExpression' || target.type === 'VariableDeclaration') return;
    for (const [name] of textOf(target).matchAll(/[\w$]+/g)) assigned.add(name);
  }
  new Visitor({
    AssignmentExpression: ({ left }) => addNames(left),
    UpdateExpression: ({ argument }) => addNames(argument),
    ForInStatement: ({ left }) => addNames(left),
    ForOfStatement: ({ left }) => addNames(left),
  }).visit(program);
  const variables = program.body.flatMap(node =>
    node.type === 'VariableDeclaration' && node.kind !== 'const' ? node.declarations.map(({ id }) => textOf(id)) : [],
  );
  return assigned.intersection(new Set(variables));
}
