import { readFileSync } from 'node:fs';

/** Live bytes by class. Strings, code and V8's other own types each count as one class, in parentheses. */
export type Census = ReadonlyMap<string, number>;

/** The parts of V8's format that are needed here. `nodes` has the fields of one object after another. */
interface HeapSnapshot {
  readonly snapshot: { readonly meta: { readonly node_fields: string[]; readonly node_types: [string[]] } };
  readonly nodes: readonly number[];
  readonly strings: readonly string[];
}

export function censusOf(snapshotFiles: readonly string[]): Census {
  const census = new Map<string, number>();
  for (const file of snapshotFiles) {
    const { snapshot, nodes, strings }: HeapSnapshot = JSON.parse(readFileSync(file, 'utf8'));
    const { node_fields: fields, node_types: types } = snapshot.meta;
    const [typeAt, nameAt, sizeAt] = ['type', 'name', 'self_size'].map(field => fields.indexOf(field));
    for (let at = 0; at < nodes.length; at += fields.length) {
      const type = types[0][nodes[at + typeAt!]!];
      const name = type === 'object' || type === 'native' ? strings[nodes[at + nameAt!]!]! : `(${type})`;
      census.set(name, (census.get(name) ?? 0) + nodes[at + sizeAt!]!);
    }
  }
  return census;
}
