/** The disk thread, driven by `DiskThread`. */
import { parentPort, workerData } from 'node:worker_threads';
import { DiskService } from './disk-service.ts';

DiskService.start((workerData as { readonly path: string }).path, parentPort!);
