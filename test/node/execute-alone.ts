import type { Session } from '../../src/node/sessions/session.ts';

/** Executes a command that no other follows in its socket read. @returns as `Session.execute`. */
export function executeAlone(session: Session, args: readonly Buffer[]): boolean {
  const hasStarted = session.execute(args);
  session.endPipeline();
  return hasStarted;
}
