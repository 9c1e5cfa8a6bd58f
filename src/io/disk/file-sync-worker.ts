/** The worker thread of `FileSync`. */
import { parentPort } from 'node:worker_threads';
import { type FilesToSync, syncFiles } from './file-sync.ts';

parentPort!.on('message', (files: FilesToSync) => parentPort!.postMessage(syncFiles(files)));
parentPort!.postMessage('ready');
