import { fileURLToPath } from 'node:url';
import { freePorts } from '../../test/support/free-ports.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { Contestant } from './contestant.ts';
import { ServerProcess } from './server-process.ts';

const PROGRAM = fileURLToPath(new URL('../limit-server.ts', import.meta.url));

/** Starts the three nodes of `limit-server.ts`. Only the first takes clients. */
export async function startLimit(): Promise<Contestant> {
  const ports = await freePorts(2);
  const directory = temporaryDirectory();
  const servers: ServerProcess[] = [];
  for (const id of ['0', '1', '2']) {
    const args = [PROGRAM, id, ...ports.map(String), directory];
    const server = new ServerProcess(`limit ${id}`, ports[0]!, process.execPath, args);
    await server.printed(/^listening$/m);
    servers.push(server);
  }
  return new Contestant('limit', servers);
}
