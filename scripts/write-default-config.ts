import { readFileSync, writeFileSync } from 'node:fs';
import { defaultFile } from './default-file.ts';
import { withDirectiveTable } from './directive-docs.ts';

// Run by `npm run config:write`. Tests fail if these files are not up to date.
writeFileSync(new URL('../config/coterie.yaml', import.meta.url), defaultFile());
const page = new URL('../docs/using/replacing-redis.md', import.meta.url);
writeFileSync(page, withDirectiveTable(readFileSync(page, 'utf8')));
