import * as fc from 'fast-check';
import { isLong } from './long.ts';

// Without a seed fast-check takes a new one each time, and a commit could pass once and fail the next time.
if (!isLong) fc.configureGlobal({ seed: Number(process.env['SEEDS_FROM'] ?? 1) });
