import { onTestFinished } from 'vitest';
import { CoterieProcess } from './coterie-process.ts';

/** Starts `coterie server` with a redis.conf on the loopback interface, and waits until it is ready. */
export async function startWithFile(file: string, env: Record<string, string> = {}) {
  const server = new CoterieProcess(['server', file, '--bind', '127.0.0.1'], env);
  const end = async (signal: NodeJS.Signals): Promise<void> => {
    server.child.kill(signal);
    await server.ended;
  };
  onTestFinished(() => end('SIGKILL'));
  await server.printed(/Ready to accept connections/);
  return { pid: server.child.pid!, kill: () => end('SIGKILL'), stop: () => end('SIGTERM') };
}
