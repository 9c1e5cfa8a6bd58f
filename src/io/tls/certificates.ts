import { stat } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import type { TlsConfig, TlsFiles } from '../../config/config.ts';
import type { Log } from '../../lib/ports/log.ts';
import { type Credentials, readCredentials } from './credentials.ts';
import { TlsError } from './pem-files.ts';

const POLL_INTERVAL_MS = 1_000;

/**
 * A node's certificates, reloaded when their files change. New connections get the current ones; open connections are
 * unaffected. Unusable files are ignored.
 *
 * It polls, because a file watcher misses the swap of a parent symbolic link, which is how Kubernetes renews a secret.
 */
export class Certificates {
  readonly #config: TlsConfig;
  readonly #log: Log;
  #current: Credentials;
  /** The files' fingerprint when they were last found usable. */
  #usableState: string | undefined;
  #loggedProblem: string | undefined;
  #nextPollMs = 0;

  /** @throws TlsError */
  constructor(config: TlsConfig, log: Log) {
    this.#config = config;
    this.#log = log;
    this.#current = readCredentials(config);
  }

  /** A new object after each reload. */
  get current(): Credentials {
    return this.#current;
  }

  /**
   * Reloads the files now, and watches those in `paths` from now on.
   *
   * @returns a one-line error, if any, in which case nothing has changed.
   */
  reload(paths: Partial<Record<keyof TlsFiles, string>> = {}): string | undefined {
    let next: Credentials;
    try {
      next = readCredentials({ ...this.#config, files: { ...this.#current.files, ...paths } });
    } catch (error) {
      if (error instanceof TlsError) return error.message;
      throw error;
    }
    const { files, options } = this.#current;
    if (isDeepStrictEqual([next.files, next.options], [files, options])) return undefined;
    this.#current = next;
    this.#log.info('new certificates are in use', { expires: new Date(next.expiries[0]!.expiresMs).toISOString() });
    return undefined;
  }

  /** @param nowMs monotonic. */
  tick(nowMs: number): void {
    if (nowMs >= this.#nextPollMs) void this.#poll(nowMs);
  }

  /**
   * One poll at a time, because a disk may hang. Unusable files are reread at each poll: a certificate may simply not
   * be valid yet.
   */
  async #poll(nowMs: number): Promise<void> {
    this.#nextPollMs = Number.POSITIVE_INFINITY;
    const state = await stateOf(this.#current.files);
    this.#nextPollMs = nowMs + POLL_INTERVAL_MS;
    const problem = state === this.#usableState ? undefined : this.reload();
    if (problem === undefined) this.#usableState = state;
    else if (problem !== this.#loggedProblem)
      this.#log.warn('the certificate files cannot be used; the previous certificates stay in use', {
        reason: problem,
      });
    this.#loggedProblem = problem;
  }
}

/** A fingerprint that changes when one of the files is written, replaced or removed. */
async function stateOf(files: TlsFiles): Promise<string> {
  const paths: string[] = Object.values(files).filter(path => path !== undefined);
  const all = await Promise.all(paths.map(path => stat(path).catch(() => undefined)));
  return all.map(stats => stats && `${stats.dev} ${stats.ino} ${stats.size} ${stats.ctimeMs}`).join();
}
