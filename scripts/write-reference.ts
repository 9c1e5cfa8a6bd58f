import { writeFileSync } from 'node:fs';
import { REFERENCE_PAGES } from './reference/pages.ts';

// Run by `npm run reference:write`. A test fails if these pages are not up to date.
for (const [path, generate] of Object.entries(REFERENCE_PAGES))
  writeFileSync(new URL(`../${path}`, import.meta.url), await generate());
