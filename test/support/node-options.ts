import { defaultNodeOptions, type NodeOptions } from '../../src/node/options/node-options.ts';

/** A node of a test, at an address of its own, with the limits of the default configuration. */
export function nodeOptions(
  name: string,
  { keyspaces, ...changes }: Partial<NodeOptions> & Pick<NodeOptions, 'keyspaces'>,
): NodeOptions {
  const address = { host: name, port: 1 };
  return {
    ...defaultNodeOptions(),
    name,
    zone: name,
    bus: address,
    client: address,
    expectNodes: 1,
    alone: false,
    replaces: undefined,
    keyspaces,
    defaultKeyspace: 0,
    maxPendingReplies: 100,
    collector: { intervalMs: 10_000 },
    tombstoneHorizonMs: 3_600_000,
    version: '0',
    ...changes,
  };
}
