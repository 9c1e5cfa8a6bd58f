/** The disk thread, driven by `DiskThread`. */
import { parentPort, workerData } from 'node:worker_threads';
import { expectFrees } from '../../lib/own-bytes.ts';
import { DiskService } from './disk-service.ts';

expectFrees();
DiskService.start((workerData as { readonly path: string }).path, parentPort!);
