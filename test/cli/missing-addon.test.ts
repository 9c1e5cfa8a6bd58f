import { expect, it, onTestFinished } from 'vitest';
import { CoterieProcess } from './coterie-process.ts';

it('A node refuses to start without the addon that log entries may need', async () => {
  const node = new CoterieProcess(['start', '--port', '0'], { NAPI_RS_NATIVE_LIBRARY_PATH: './missing.node' });
  onTestFinished(() => void node.child.kill('SIGKILL'));
  expect((await node.ended).status).toBe(2);
  expect(node.stderr).toMatch(/^coterie: cannot load the addon of @node-rs\/xxhash: .*optional dependencies\n$/);
});
