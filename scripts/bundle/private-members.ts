import type { RolldownMagicString } from 'rolldown';
import type { ESTree, VisitorObject } from 'rolldown/utils';

interface ClassScope {
  readonly names: ReadonlySet<string>;
  readonly suffix: string;
}

/**
 * Rewrites `#private` members as plain properties. V8 inlines no private accessor, and below its top tier it calls an
 * inline cache for each store to a private field.
 *
 *     class A { #size = 0; static has(o) { return #size in o; } }
 *     class A { size$7 = 0; static has(o) { return "size$7" in o; } }
 *
 * The fields become enumerable, so a spread of an instance copies them. An access to an object of another class no
 * longer throws.
 *
 * @param nextClassId numbers the classes of the whole program, because a subclass in any file may reuse a name.
 */
export function lowerPrivateMembers(output: RolldownMagicString, nextClassId: () => number): VisitorObject {
  const scopes: ClassScope[] = [];
  const leftOfIn = new Set<ESTree.Node>();
  return {
    ClassBody: body => void scopes.push({ names: privateNamesOf(body), suffix: `$${nextClassId()}` }),
    'ClassBody:exit': () => void scopes.pop(),
    BinaryExpression({ operator, left }) {
      if (operator === 'in') leftOfIn.add(left);
    },
    PrivateIdentifier(node) {
      const name = node.name + scopes.findLast(({ names }) => names.has(node.name))!.suffix;
      output.overwrite(node.start, node.end, leftOfIn.has(node) ? `"${name}"` : name);
    },
  };
}

function privateNamesOf({ body }: ESTree.ClassBody): Set<string> {
  return new Set(body.flatMap(each => ('key' in each && each.key.type === 'PrivateIdentifier' ? each.key.name : [])));
}
