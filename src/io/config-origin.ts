import { statSync } from 'node:fs';
import type { Config } from '../config/config.ts';
import type { ConfigOrigin } from '../node/settings/config-edits.ts';

/** Implements `NodePorts.configOrigin`. */
export function configOriginOf({ redisConf }: Config): ConfigOrigin {
  return {
    overridden: redisConf?.elsewhere ?? new Set(),
    modifiedMs() {
      try {
        return redisConf?.file === undefined ? undefined : statSync(redisConf.file).mtimeMs;
      } catch {
        return undefined;
      }
    },
  };
}
