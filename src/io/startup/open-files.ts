import { readFileSync } from 'node:fs';
import type { Config } from '../../config/config.ts';
import type { Log } from '../../lib/ports/log.ts';

/**
 * File descriptors reserved for the node: two links to each of about a hundred peers, the store, and Node.js itself.
 */
const OWN_FILES = 256;

/** The client limit that leaves enough file descriptors for the node. Clients get at least half of the descriptors. */
export function maxClientsByOpenFiles(): number {
  const openFiles = openFilesLimit();
  return openFiles - Math.min(OWN_FILES, Math.floor(openFiles / 2));
}

/** Lowers `maxclients` to fit the open-files limit. */
export function fitToOpenFiles(config: Config, log: Log): Config {
  const maxClients = Math.min(config.maxclients, maxClientsByOpenFiles());
  if (maxClients === config.maxclients) return config;
  log.warn('fewer clients than maxclients are accepted: the process may not open enough files (raise ulimit -n)', {
    maxclients: config.maxclients,
    taken: maxClients,
    openFiles: openFilesLimit(),
  });
  return { ...config, maxclients: maxClients };
}

/**
 * The limit on open files, which Node.js has already raised to the maximum. Infinity if there is none, or if it is
 * unknown because the system is not Linux.
 */
function openFilesLimit(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'latin1');
    return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
