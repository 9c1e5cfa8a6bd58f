import { CAN_EXEC } from './process-tuning.ts';

/**
 * Node.js joins its threads at an exit, so one that hangs in a system call would keep the process alive. `execve` ends
 * them, and unlike a signal keeps the status and works in PID 1. Exit listeners that are added later do not run then.
 */
export function exitDespiteThread(mayBeBlocked: () => boolean): void {
  if (!CAN_EXEC) return;
  process.on('exit', status => {
    if (mayBeBlocked())
      process.execve?.(process.execPath, [process.execPath, '-e', `process.exit(${status})`], {
        ...process.env,
        NODE_OPTIONS: '',
      });
  });
}
