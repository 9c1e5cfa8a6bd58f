import { type ModuleTypeId, moduleValueParts } from '../protocol/rdb/module-values.ts';
import { isModuleType, type ModuleTypeName } from '../storage/records/value-type.ts';
import { BLOOM_TYPE } from './bloom/bloom-type.ts';
import type { ModuleType } from './core/module-type.ts';
import { JSON_TYPE } from './json/json-type.ts';
import type { ReplyData } from './syntax/reply-map.ts';

export const MODULE_TYPES: Readonly<Record<ModuleTypeName, ModuleType>> = {
  'ReJSON-RL': JSON_TYPE,
  'MBbloom--': BLOOM_TYPE,
};

/** The version of the modules in Redis 8.8. */
const VERSION = 80_800;

const MODULES = [...Object.values(MODULE_TYPES).map(({ module }) => module), 'search'];

/** The reply to `MODULE LIST`. */
export const MODULE_LIST: ReplyData = MODULES.map(name => ({ name, ver: VERSION, path: '', args: [] }));

/** The lines of `INFO modules`. */
export const MODULE_INFO = MODULES.map(
  name => `name=${name},ver=${VERSION},api=1,filters=0,usedby=[],using=[],options=[]`,
);

/** The type that can read a module value of an RDB file, if any. */
export function moduleTypeFor({ name, version }: ModuleTypeId): ModuleType | undefined {
  return isModuleType(name) && MODULE_TYPES[name].rdbVersions.includes(version) ? MODULE_TYPES[name] : undefined;
}

/** Encodes a value as `moduleValueParts` does. */
export function encodeModuleValue(
  name: ModuleTypeName,
  readChunks: () => Iterable<Buffer>,
): Generator<Uint8Array | undefined, void> {
  const type = MODULE_TYPES[name];
  return moduleValueParts({ name, version: type.rdbVersions[0] }, type.toRdb(readChunks));
}
