import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { temporaryDir } from '../cli/server-process.ts';
import { expectTranscript, pageOnFreePorts } from '../cli/transcript.ts';
import { PRESET, sharedCluster } from '../e2e/test-cluster.ts';
import { readFile } from '../support/read-file.ts';
import { RunningApplication } from './application.ts';
import { python } from './applications.ts';
import { masterOf } from './master-of.ts';

const TIMEOUT_MS = 300_000;

/** These fail with any server. */
const FAULTS_OF_THE_CHECKPOINTER = [
  // `alist` sends no filter for the empty namespace.
  'test_list_by_namespace',
  'test_list_multiple_namespaces',
  'test_prune_keep_latest_across_namespaces',
  // It sends none for `before` unless the ID is a ULID, and LangGraph's are UUIDs.
  'test_list_before',
  'test_list_limit_plus_before',
  // The library raises a ValueError before it sends anything.
  'test_list_metadata_custom_keys',
  'test_prune_empty_list_noop',
];

describe('Libraries that search, and write while the leader is killed', () => {
  const cluster = sharedCluster(3, PRESET);
  let running: readonly RunningApplication[] = [];
  let results: Readonly<Record<string, unknown>>;

  beforeAll(async () => {
    const { master, addresses } = await masterOf(cluster);
    running = [
      { folder: 'python', main: [python('python'), 'memories.py'] },
      { folder: 'node', main: [process.execPath, 'documents.ts'] },
    ].map(application => new RunningApplication(application, addresses, 0));
    await Promise.all(running.map(each => each.untilReady()));
    await Promise.all(running.map(each => each.doHalf()));
    await master.end('SIGKILL');
    results = Object.assign({}, ...(await Promise.all(running.map(each => each.finish()))));
  }, TIMEOUT_MS);
  afterAll(() => Promise.all(running.map(each => each.stop())));

  it.each(['checkpointer', 'store', 'semantic_cache', 'langchain', 'om_hashes', 'om_json'])(
    '%s: both survivors find all that was acknowledged, and miss only what was never written',
    name => expect(results[name]).toEqual([['unwritten'], ['unwritten']]),
  );

  it("LangGraph's checkpointer passes its conformance suite, except for its own faults", () =>
    expect(results['conformance']).toEqual({ passed: 59, failures: FAULTS_OF_THE_CHECKPOINTER.toSorted() }));
});

it('The page on agent memory prints what it shows', { timeout: TIMEOUT_MS }, async () => {
  const page = await pageOnFreePorts('docs/using/agent-memory.md');
  const installed = readFile('test/programs/requirements.txt').split('\n');
  expect(installed).toEqual(expect.arrayContaining(/^pip install (.*)/m.exec(page)![1]!.split(' ')));
  const dir = temporaryDir();
  writeFileSync(join(dir, 'agent.py'), /^```python\n(.*?)^```/ms.exec(page)![1]!);
  await expectTranscript(page, dir, `${python('')}:${process.env['PATH']}`);
});
