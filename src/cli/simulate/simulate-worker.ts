/** A thread of `simulateSeeds`: runs the seeds that it receives one after another. */
import { parentPort, workerData } from 'node:worker_threads';
import type { SimulationOptions } from '../../sim/index.ts';
import { simulateTimed } from './simulate-seeds.ts';

const options = workerData as SimulationOptions;
const port = parentPort!;

port.on('message', (seed: number) => port.postMessage(simulateTimed({ ...options, seed })));
