/** The archive's thread, driven by `Archiver`. Only it touches `archive-dir`, so a volume that hangs blocks no other. */
import { parentPort, workerData } from 'node:worker_threads';
import type { ArchiveOptions } from './archive-directory.ts';
import { ArchiveWriter, type StepRequest } from './archive-writer.ts';

const writer = new ArchiveWriter(workerData as ArchiveOptions);
parentPort!.on('message', (request: StepRequest) => parentPort!.postMessage(writer.step(request)));
