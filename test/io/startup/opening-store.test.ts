import { expect, it, onTestFinished } from 'vitest';
import { ClientServer, type ClientServerOptions } from '../../../src/io/client-port/client-server.ts';
import type { FileDisk } from '../../../src/io/disk/file-disk.ts';
import { DataDir } from '../../../src/io/startup/data-dir.ts';
import { refuseWhileOpening } from '../../../src/io/startup/load-node.ts';
import { run, temporaryDir } from '../../cli/server-process.ts';
import { SLOW } from '../../support/long.ts';

it('Clients get LOADING with the progress while a large store is being opened', async () => {
  const clients = new ClientServer({ host: '127.0.0.1', port: 0, maxClients: 1 } as ClientServerOptions);
  const { plain } = await clients.listen();
  const opening = Promise.withResolvers<FileDisk>();
  onTestFinished(() => clients.close(0).then(opening.reject));
  const checked = { readBytes: 1e9, totalBytes: 4e9 };
  refuseWhileOpening({ checked, disk: opening.promise }, error => clients.refuseEarly(error));
  expect(await run(plain!.port, 'PING')).toEqual([
    '-LOADING Redis is loading the dataset in memory: 25% of the data directory is verified',
  ]);
});

it('A data directory reports how much of it is verified, and then how much is read', SLOW, async () => {
  const path = temporaryDir();
  for (const key of ['in the tables', 'in the WAL']) {
    const disk = await new DataDir(path).disk;
    disk.put(Buffer.from(key), Buffer.alloc(100_000));
    await new Promise(resolve => disk.close(resolve));
  }
  const dataDir = new DataDir(path);
  const disk = await dataDir.disk;
  expect([dataDir.checked.readBytes > 100_000, disk.loadProgress.readBytes]).toEqual([true, 0]);
  await new Promise(end => disk.scan(Buffer.of(1), Buffer.of(255), { entry() {}, damaged() {}, end }));
  const { readBytes, totalBytes } = disk.loadProgress;
  expect([readBytes, totalBytes > 200_000]).toEqual([totalBytes, true]);
  await new Promise(resolve => disk.close(resolve));
});
