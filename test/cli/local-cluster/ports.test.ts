import { expect, it } from 'vitest';
import { assertFree, explainListenError } from '../../../src/cli/local-cluster/ports.ts';
import { Failure } from '../../../src/io/process/failure.ts';

const LINE = 'is not an address of this machine; choose another with --bind and --bus-bind';

it('an address of another machine, or a link-local one without its interface, is explained in one line', async () => {
  const explained = (host: string) => assertFree({ host, port: 0 }).catch((error: unknown) => error);
  expect(await explained('192.0.2.1')).toEqual(new Failure(1, `192.0.2.1 ${LINE}`));
  expect(await explained('fe80::1')).toEqual(new Failure(1, `fe80::1 ${LINE}`));
});

it('so is :: where the system has no IPv6', () => {
  const error = Object.assign(new Error(), { code: 'EAFNOSUPPORT', syscall: 'listen', address: '::', port: 6379 });
  expect(explainListenError(error)).toEqual(new Failure(1, `[::]:6379 ${LINE}`));
});
