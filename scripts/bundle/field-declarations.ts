import type { RolldownMagicString } from 'rolldown';
import type { ESTree, VisitorObject } from 'rolldown/utils';

/**
 * Removes the declarations of fields that the constructor assigns. Such a field would be `undefined` at first, so V8 would
 * treat it as neither constant nor of one type, and check its value at each use.
 *
 *     class A { #clock; constructor(clock) { this.#clock = clock; } }
 *     class A {         constructor(clock) { this.#clock = clock; } }
 *
 * This changes the order of properties, and is valid for private fields only together with `lowerPrivateMembers`.
 */
export function lowerFieldDeclarations(output: RolldownMagicString): VisitorObject {
  const lowerClass = ({ body: { body: members } }: ESTree.Class): void => {
    const assigned = new Set(members.flatMap(fieldsAssignedBy));
    for (const member of members) {
      if (member.type !== 'PropertyDefinition' || member.static || member.computed || member.value !== null) continue;
      if (assigned.has(nameOf(member.key))) output.remove(member.start, member.end);
    }
  };
  // At the exit, other passes have finished with the text that is removed.
  return { 'ClassDeclaration:exit': lowerClass, 'ClassExpression:exit': lowerClass };
}

/** The fields that a constructor assigns outside any condition. */
function fieldsAssignedBy(member: ESTree.ClassElement): readonly (string | undefined)[] {
  if (member.type !== 'MethodDefinition' || member.kind !== 'constructor') return [];
  return member.value.body!.body.flatMap(statement => {
    if (statement.type !== 'ExpressionStatement' || statement.expression.type !== 'AssignmentExpression') return [];
    const { operator, left } = statement.expression;
    const isField = left.type === 'MemberExpression' && left.object.type === 'ThisExpression' && !left.computed;
    return operator === '=' && isField ? nameOf(left.property) : [];
  });
}

function nameOf(key: ESTree.PropertyKey): string | undefined {
  return key.type === 'PrivateIdentifier' ? `#${key.name}` : key.type === 'Identifier' ? key.name : undefined;
}
