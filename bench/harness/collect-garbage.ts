/**
 * Preloaded into a node whose resident memory must show what it retains. V8 otherwise lets garbage accumulate to several
 * times the live heap, which looks like a leak in a short run.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const INTERVAL_MS = 2_000;

setFlagsFromString('--expose-gc');
const collect: () => void = runInNewContext('gc');
setInterval(collect, INTERVAL_MS).unref();
