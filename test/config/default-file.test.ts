import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { defaultFile } from '../../scripts/default-file.ts';
import { parseConfig } from '../../src/config/parse-config.ts';
import { configSchema, SECTIONS } from '../../src/config/schema.ts';

const machine = { hostname: 'host-1', addresses: ['10.0.0.9'] };

it('config/coterie.yaml is up to date with the schema', () => {
  expect(readFileSync(new URL('../../config/coterie.yaml', import.meta.url), 'utf8')).toBe(defaultFile());
});

it('the default file sets only defaults', () => {
  const file = { name: 'coterie.yaml', text: defaultFile() };
  expect(parseConfig({ flags: {}, env: {}, file, machine })).toEqual(parseConfig({ flags: {}, env: {}, machine }));
});

it('every setting belongs to one section', () => {
  const named = Object.values(SECTIONS).flatMap(section => Object.keys(section));
  expect([...named, 'keyspaces'].sort()).toEqual(Object.keys(configSchema.shape).sort());
});

it('every line of the default file fits on a screen', () => {
  for (const line of defaultFile().split('\n')) expect(line.length, line).toBeLessThanOrEqual(112);
});
