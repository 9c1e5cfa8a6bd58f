import { statSync } from 'node:fs';
import type { Config } from '../../config/config.ts';
import { keyspaceSettingsOf } from '../../config/keyspace-settings.ts';
import type { ConfigOrigin } from '../../node/settings/config-edits.ts';

/** Implements `NodePorts.configOrigin`. */
export function configOriginOf(config: Config): ConfigOrigin {
  const { redisConf } = config;
  return {
    overridden: new Set([...(redisConf?.elsewhere ?? []), ...keyspaceSettingsOf(config).map(([name]) => name)]),
    modifiedMs() {
      try {
        return redisConf?.file === undefined ? undefined : statSync(redisConf.file).mtimeMs;
      } catch {
        return undefined;
      }
    },
  };
}
