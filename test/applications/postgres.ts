import { execFileSync, spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../support/free-ports.ts';
import { directoryWith, startService } from './service.ts';

const NOBODY = 65_534;

/** Starts PostgreSQL, whose user and database `postgres` need no password. @returns its port. */
export async function startPostgres(): Promise<number> {
  const [programs] = globSync('/usr/lib/postgresql/*/bin');
  if (programs === undefined) throw new Error("PostgreSQL is missing: install Debian's package postgresql");
  const [port] = await freePorts(1);
  const cwd = directoryWith();
  // It refuses to run as root.
  const options = { cwd, ...(process.getuid!() === 0 && { uid: NOBODY, gid: NOBODY }) };
  execFileSync(
    join(programs, 'initdb'),
    ['-D', 'data', '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-sync'],
    options,
  );
  const address = ['-h', '127.0.0.1', '-p', `${port}`];
  await startService([join(programs, 'postgres'), '-D', 'data', '-k', cwd, ...address], {
    ...options,
    isReady: async () => spawnSync(join(programs, 'pg_isready'), [...address, '-U', 'postgres']).status === 0,
  });
  return port!;
}
