import { writeFileSync } from 'node:fs';
import { defaultFile } from './default-file.ts';

// Run by `npm run config:write`. A test fails if the file is not up to date.
writeFileSync(new URL('../config/coterie.yaml', import.meta.url), defaultFile());
