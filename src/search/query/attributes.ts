import { parseCount } from '../arguments.ts';
import { fail, unsupported } from '../errors.ts';
import { asNumber } from '../value.ts';
import { parseNumber } from './operands.ts';
import type { Clause, Proximity, VectorClause } from './syntax.ts';

function invalid(name: string, value: string): never {
  return fail(`Invalid value (${value}) for \`${name}\``);
}

/** Applies one attribute of `=>{…}`. */
export function withAttribute(clause: Clause, name: string, value: string): Clause {
  if (clause.kind === 'weighted')
    return name === 'weight'
      ? withAttribute(clause.clause, name, value)
      : { ...clause, clause: withAttribute(clause.clause, name, value) };
  const isOn = (): boolean => /^(true|1)$/i.test(value) || (!/^(false|0)$/i.test(value) && invalid(name, value));
  const near = (proximity: Proximity): Clause => (clause.kind === 'and' ? { ...clause, ...proximity } : clause);
  switch (name) {
    case 'weight':
      return {
        kind: 'weighted',
        clause,
        weight: (asNumber(value) ?? -1) >= 0 ? parseNumber(value) : invalid(name, value),
      };
    case 'slop':
      return near({ slop: value === '-1' ? undefined : (parseCount(value) ?? invalid(name, value)) });
    case 'inorder':
      return near({ isInOrder: isOn() });
    case 'phonetic':
      return isOn() ? unsupported('phonetic matching') : clause;
    default:
      return clause.kind === 'vector-range'
        ? withVectorAttribute(clause, name, value)
        : fail(`Invalid attribute ${name}`);
  }
}

export function withVectorAttribute<T extends VectorClause>(clause: T, name: string, value: string): T {
  switch (name) {
    case 'as':
    case 'yield_distance_as':
      return { ...clause, as: value };
    case 'ef_runtime':
      return { ...clause, ef: parseCount(value) || invalid(name, value) };
    case 'epsilon':
      return { ...clause, epsilon: parseNumber(value, 0) };
    // Tunes Redis's filtered search, and changes no result.
    case 'batch_size':
      return parseCount(value) ? clause : invalid(name, value);
    case 'hybrid_policy':
      return { ...clause, isExact: /^adhoc_bf$/i.test(value) || (!/^batches$/i.test(value) && invalid(name, value)) };
    default:
      return unsupported(`the vector attribute ${name.toUpperCase()}`);
  }
}
