import { expect, it } from 'vitest';
import { startCoterie } from './coterie-process.ts';

it.each(['start', 'server', 'import'])('coterie %s says what to install if the addon is missing', async subcommand => {
  const node = startCoterie([subcommand, '--port', '0'], { NAPI_RS_NATIVE_LIBRARY_PATH: './missing.node' });
  expect((await node.ended).status).toBe(2);
  expect(node.stderr).toMatch(/^coterie: cannot load the addon of @node-rs\/xxhash: .*optional dependencies\n$/);
});
