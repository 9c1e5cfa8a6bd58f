export type { KeyspaceSettings, NodeSettings } from './config/program-settings.ts';
export { type CoterieNode, startNode } from './io/startup/start-node.ts';
export type { Log, LogFields } from './lib/ports/log.ts';
