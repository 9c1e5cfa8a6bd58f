import type { Command } from '../core/command.ts';
import { HEXPIRE_HTTL_COMMANDS } from './hexpire-httl.ts';
import { HGETALL_HSCAN_COMMANDS } from './hgetall-hscan.ts';
import { HGETEX_HSETEX_COMMANDS } from './hgetex-hsetex.ts';
import { HINCRBY_COMMANDS } from './hincrby.ts';
import { HSET_HGET_COMMANDS } from './hset-hget.ts';

export const HASH_COMMANDS: readonly Command[] = [
  ...HSET_HGET_COMMANDS,
  ...HINCRBY_COMMANDS,
  ...HGETALL_HSCAN_COMMANDS,
  ...HEXPIRE_HTTL_COMMANDS,
  ...HGETEX_HSETEX_COMMANDS,
];
