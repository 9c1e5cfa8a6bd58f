import type { z } from 'zod';
import { keyspaceSchema } from '../src/config/keyspace.ts';
import { DEFAULT_KEYSPACES, SECTIONS } from '../src/config/schema.ts';
import { type Setting, settings } from '../src/config/setting.ts';

const WIDTH = 110;

const INTRODUCTION = `All settings of a Coterie node with their defaults. Generated from src/config/schema.ts by "npm run config:write".
Use: "coterie start --config FILE". Flags (--bus-port 17001) override environment variables (COTERIE_BUS_PORT=17001), and these override the file.
Sizes are written as 4096, 64kb, 512mb or 1gb, durations as 500ms, 10s, 5m, 1h or 1d.`;

/** The text of `config/coterie.yaml`: every setting with its help text, allowed values and default. */
export function defaultFile(): string {
  const parts = [
    INTRODUCTION.split('\n')
      .flatMap(line => comment(line))
      .join('\n'),
  ];
  for (const [title, section] of Object.entries(SECTIONS)) {
    parts.push(`# ${`-- ${title} `.padEnd(WIDTH - 2, '-')}`);
    for (const [name, schema] of Object.entries(section)) parts.push(entry(name, settings.get(schema)!));
  }
  parts.push(`# ${'-- Keyspaces '.padEnd(WIDTH - 2, '-')}`, keyspaces());
  return `${parts.join('\n\n')}\n`;
}

function entry(name: string, { help, allowed, defaultText, defaultRule, mutable }: Setting): string {
  const usual = defaultRule === undefined ? '' : ` Default: ${defaultRule}.`;
  const lines = [
    ...comment(help),
    ...comment(`Allowed: ${allowed}.${usual}${mutable ? ' CONFIG SET can change it.' : ''}`),
  ];
  lines.push(defaultText === undefined ? `# ${name}:` : `${name}: ${defaultText}`);
  return lines.join('\n');
}

function keyspaces(): string {
  const lines = comment('The keyspaces, which clients select by their Redis database number (SELECT). Each one has:');
  for (const [name, schema] of Object.entries<z.ZodType>(keyspaceSchema.shape)) {
    const { help, allowed, defaultText, defaultRule } = settings.get(schema)!;
    const usual = defaultText ?? defaultRule;
    lines.push(...comment(`${help} Allowed: ${allowed}.${usual ? ` Default: ${usual}.` : ''}`, `  ${name}: `));
  }
  lines.push('keyspaces:');
  for (const keyspace of DEFAULT_KEYSPACES) {
    const values = Object.entries(keyspace).map(([name, value]) => `${name}: ${value}`);
    lines.push(...values.map((line, index) => `  ${index === 0 ? '-' : ' '} ${line}`));
  }
  return lines.join('\n');
}

/** Wraps a text into comment lines. With a label, the following lines are indented. */
function comment(text: string, label = ''): string[] {
  const lines: string[] = [];
  let line = label;
  for (const word of text.split(' ')) {
    if (line.trim() !== '' && line.length + word.length + 3 > WIDTH) {
      lines.push(line);
      line = label === '' ? '' : '    ';
    }
    line += line === '' || line.endsWith(' ') ? word : ` ${word}`;
  }
  return [...lines, line].map(one => `# ${one}`);
}
