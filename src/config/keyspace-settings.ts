import type { Config } from './config.ts';
import { type KeyspaceConfig, keyspaceSchema } from './keyspace.ts';
import { settings } from './setting.ts';

/*
 * The settings of a keyspace that `CONFIG SET` can change are named after its first database: `db0.maxmemory` and
 * `db0.maxmemory-policy`. The values 0 and "" mean that the node's setting applies.
 */

const NAME = /^db(\d+)\.(maxmemory(?:-policy)?)$/;

/** The names and values for `CONFIG GET`. */
export function keyspaceSettingsOf({ keyspaces }: Config): readonly (readonly [string, unknown])[] {
  return keyspaces.flatMap(({ db, maxMemoryBytes, evictionPolicy }) => [
    [`db${db}.maxmemory`, maxMemoryBytes] as const,
    [`db${db}.maxmemory-policy`, evictionPolicy] as const,
  ]);
}

/** @returns the changed configuration, or what the value must be; undefined if the name is not of this kind. */
export function withKeyspaceSetting(config: Config, name: string, text: string): Config | string | undefined {
  const [, db, key] = NAME.exec(name) ?? [];
  if (key === undefined) return undefined;
  const changed = (change: Partial<KeyspaceConfig>): Config => ({
    ...config,
    keyspaces: config.keyspaces.map(each => (each.db === Number(db) ? { ...each, ...change } : each)),
  });
  const { maxmemory, 'maxmemory-policy': policy } = keyspaceSchema.shape;
  if (key === 'maxmemory') {
    const { data } = maxmemory.safeParse(text);
    return data === undefined ? settings.get(maxmemory)!.allowed : changed({ maxMemoryBytes: data });
  }
  const { success, data } = policy.safeParse(text === '' ? undefined : text);
  return success ? changed({ evictionPolicy: data }) : settings.get(policy)!.allowed;
}
