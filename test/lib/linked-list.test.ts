import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Linked, LinkedList } from '../../src/lib/linked-list.ts';

interface Element extends Linked<Element> {
  readonly id: number;
}

it('A linked list keeps the order of a Set', async () => {
  const property = fc.property(fc.array(fc.nat(4), { maxLength: 40 }), toggled => {
    const elements = [0, 1, 2, 3, 4].map((id): Element => ({ id, previous: undefined, next: undefined }));
    const [list, model] = [new LinkedList<Element>(), new Set<number>()];
    for (const id of toggled) {
      if (model.delete(id)) list.remove(elements[id]!);
      else {
        model.add(id);
        list.append(elements[id]!);
      }
      expect(list.toArray().map(element => element.id)).toEqual([...model]);
    }
  });
  await fc.assert(property);
});
