import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { ProcessOptions } from '../../config/redis/translation.ts';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import type { Log } from '../../lib/ports/log.ts';

const TIMEOUT_MS = 30_000;

/** A service manager that waits for the server to report readiness. */
export interface Supervisor {
  /** @throws Failure, because the manager would otherwise kill the server when its wait times out. */
  notifyReady(log: Log): Promise<void>;
}

/** Implements the directive `supervised`. @throws Failure under Upstart. */
export function supervisorOf({ supervised }: ProcessOptions, env: Shell['env']): Supervisor | undefined {
  if (['upstart', 'auto'].includes(supervised) && env['UPSTART_JOB'])
    throw new Failure(
      2,
      'supervised: Upstart is not notified; expected supervised no, and no "expect stop" in the job',
    );
  if (!['systemd', 'auto'].includes(supervised) || !env['NOTIFY_SOCKET']) return undefined;
  return {
    // The protocol needs a Unix datagram socket, which Node.js does not have.
    async notifyReady(log) {
      await promisify(execFile)('systemd-notify', ['--ready'], { env, timeout: TIMEOUT_MS }).catch(error => {
        const reason = String(error.stderr).trim().split('\n')[0] || error.code;
        throw new Failure(
          1,
          `supervised: systemd-notify failed (${reason}): allow it, or use Type=exec and supervised no`,
        );
      });
      log.info('notified systemd, which needs NotifyAccess=all in the unit');
    },
  };
}
