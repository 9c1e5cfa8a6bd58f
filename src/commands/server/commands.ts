import type { Command } from '../core/command.ts';
import { CONFIG } from './config.ts';
import { DEBUG } from './debug.ts';
import { INFO } from './info.ts';
import { LATENCY } from './latency.ts';
import { MODULE } from './module.ts';
import { MONITOR } from './monitor.ts';
import { SAVE_COMMANDS } from './save.ts';
import { SLOWLOG } from './slowlog.ts';
import { SYNC_COMMANDS } from './sync.ts';
import { TIME_SHUTDOWN_COMMANDS } from './time-shutdown.ts';
import { WAIT_COMMANDS } from './wait.ts';

export const SERVER_COMMANDS: readonly Command[] = [
  INFO,
  CONFIG,
  ...TIME_SHUTDOWN_COMMANDS,
  ...WAIT_COMMANDS,
  MODULE,
  SLOWLOG,
  LATENCY,
  MONITOR,
  DEBUG,
  ...SAVE_COMMANDS,
  ...SYNC_COMMANDS,
];
