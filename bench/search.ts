/**
 * Search on one node, through its socket. The vector cases need Python 3.14 and a C++ compiler for hnswlib. Their first
 * run downloads all-MiniLM-L6-v2 and embeds WordNet's definitions, into `~/.cache/coterie/search`.
 *
 *     npm run bench -- search
 *     npm run bench -- search --cases hnsw,flat    some of hnsw, flat, filter, write
 *     npm run bench -- search --scale 0.1          a tenth of the documents
 */
import { listFlag, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { markdownTable } from './harness/report.ts';
import { filterRows, writeRows } from './search/documents.ts';
import { HEADINGS } from './search/search-node.ts';
import { flatRows, hnswRows } from './search/vectors.ts';

const CASES = { hnsw: hnswRows, flat: flatRows, filter: filterRows, write: writeRows };

const flags = readFlags({ cases: { type: 'string' }, scale: { type: 'string', default: '1' } });
const names = orRefuse(() => listFlag('cases', flags.cases, Object.keys(CASES) as (keyof typeof CASES)[]));
const scale = orRefuse(() => numberFlag('scale', flags.scale, 0.01, 1));

console.log(`${machineLine(describeMachine())}\n\n${markdownTable(HEADINGS, [])}`);
for (const name of names) for await (const row of CASES[name](scale)) console.log(`| ${row.join(' | ')} |`);
