import { expect, it, onTestFinished } from 'vitest';
import { CoterieProcess } from './coterie-process.ts';

it.each(['start', 'server', 'import'])('coterie %s says what to install if the addon is missing', async subcommand => {
  const node = new CoterieProcess([subcommand, '--port', '0'], { NAPI_RS_NATIVE_LIBRARY_PATH: './missing.node' });
  onTestFinished(() => void node.child.kill('SIGKILL'));
  expect((await node.ended).status).toBe(2);
  expect(node.stderr).toMatch(/^coterie: cannot load the addon of @node-rs\/xxhash: .*optional dependencies\n$/);
});
