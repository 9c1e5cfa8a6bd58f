import { readdirSync, readFileSync } from 'node:fs';
import { extname } from 'node:path';

const TYPES: Readonly<Record<string, string>> = { '.html': 'text/html', '.css': 'text/css', '.js': 'text/javascript' };

export interface PageFile {
  /** Of its URL. */
  readonly path: string;
  readonly type: string;
  readonly body: string;
}

/**
 * The files of the folder `console`, which lies beside `package.json` and is served as it is. They are read at the start, so
 * that they fit this process also after an upgrade has replaced them.
 */
export function readPage(): readonly PageFile[] {
  const folder = new URL('console/', import.meta.resolve('coterie/package.json'));
  return readdirSync(folder).flatMap(name => {
    const type = TYPES[extname(name)];
    if (type === undefined) return [];
    const path = name === 'index.html' ? '/' : `/console/${name}`;
    return [{ path, type, body: readFileSync(new URL(name, folder), 'utf8') }];
  });
}
