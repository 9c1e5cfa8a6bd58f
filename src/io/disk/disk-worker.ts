/** The disk thread, driven by `DiskThread`. */
import { parentPort, workerData } from 'node:worker_threads';
import { DiskService } from './disk-service.ts';

// Some versions of Node.js would print that the SQLite of `lockStore` is experimental.
process.removeAllListeners('warning');
DiskService.start((workerData as { readonly path: string }).path, parentPort!);
