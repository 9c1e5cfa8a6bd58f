import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freePortRange } from '../../support/free-ports.ts';
import { SLOW } from '../../support/long.ts';
import { readFile } from '../../support/read-file.ts';
import { mayMount, SmallFileSystem } from '../../support/small-file-system.ts';
import { coterie, failure } from '../coterie-process.ts';
import { run, ServerProcess, startWithFile, temporaryDir } from '../server-process.ts';

const has = (program: string) => spawnSync(program, ['--version']).status === 0;

it('the unit lets the node write to the archive-dir of the manual', () => {
  const [, directory] = /--archive-dir (\S+)/.exec(readFile('docs/operating/recovery.md'))!;
  const [, paths] = /^ReadWritePaths=(.*)/m.exec(readFile('deploy/systemd/coterie.service'))!;
  expect(paths!.split(' ')).toContain(`-${directory}`);
});

it.skipIf(!mayMount)('a node says that its archive-dir and backup-dir are read-only', SLOW, async () => {
  const [dir, port] = [temporaryDir(), await freePortRange(1)];
  const volume = new SmallFileSystem(join(dir, 'volume'), 1 << 20);
  onTestFinished(() => volume.unmount());
  volume.makeReadOnly();
  const server = await new ServerProcess(dir, port, '--archive-dir', volume.path, '--backup-dir', volume.path).ready();
  const reason = `EROFS: read-only file system, access '${volume.path}'`;
  await server.printed(/cannot write to the archive/);
  expect(server.output).toContain(reason);
  expect(await run(port, 'COTERIE BACKUP monday')).toEqual([expect.stringContaining(reason)]);
});

it.runIf(has('systemd-analyze'))('the unit passes systemd-analyze verify', SLOW, () => {
  const unit = join(temporaryDir(), 'coterie.service');
  // The program must exist.
  writeFileSync(
    unit,
    readFile('deploy/systemd/coterie.service').replace('/usr/local/bin/coterie-server', process.execPath),
  );
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' });
  const complaints = stderr.split('\n').filter(line => line.includes('coterie.service'));
  expect({ status, complaints }).toEqual({ status: 0, complaints: [] });
});

it.runIf(has('systemd-analyze') && has('systemctl'))('the unit satisfies Requires=redis-server.service', SLOW, () => {
  const root = temporaryDir();
  const units = join(root, 'etc/systemd/system');
  mkdirSync(units, { recursive: true });
  const unit = readFile('deploy/systemd/coterie.service').replace('/usr/local/bin/coterie-server', process.execPath);
  writeFileSync(join(units, 'coterie.service'), unit);
  const needs = 'redis-server.service redis.service';
  const app = `[Unit]\nRequires=${needs}\nAfter=${needs}\n[Service]\nExecStart=${process.execPath}\n`;
  writeFileSync(join(units, 'app.service'), app);
  expect(spawnSync('systemctl', ['--root', root, 'enable', 'coterie']).status).toBe(0);
  for (const name of needs.split(' ')) {
    // The link is absolute within the root.
    const target = basename(readlinkSync(join(units, name)));
    rmSync(join(units, name));
    symlinkSync(target, join(units, name));
  }
  const env = { ...process.env, SYSTEMD_LOG_LEVEL: 'debug' };
  const { status, stdout, stderr } = spawnSync('systemd-analyze', ['verify', join(units, 'app.service')], {
    encoding: 'utf8',
    env,
    maxBuffer: 1 << 26,
  });
  expect(status).toBe(0);
  expect(stdout + stderr).toMatch(/Requires: coterie\.service/);
});

/** Prints the datagrams that arrive at a Unix socket, which Node.js cannot open. */
const RECEIVER = `import os, socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind(sys.argv[1]); os.write(1, b'bound')
while True: os.write(1, s.recv(4096))`;

it.runIf(has('systemd-notify') && has('python3'))(
  'a supervised server reports readiness once it serves',
  SLOW,
  async () => {
    const [dir, port] = [temporaryDir(), await freePortRange(1)];
    const [file, socket] = [join(dir, 'redis.conf'), join(dir, 'notify')];
    writeFileSync(file, `port ${port}\ndir ${dir}\nsupervised auto\ndaemonize yes\npidfile pid\n`);
    const failed = await coterie(['server', file, '--bind', '127.0.0.1'], { NOTIFY_SOCKET: socket });
    expect(failed).toMatchObject(failure('systemd-notify failed'));

    const receiver = spawn('python3', ['-c', RECEIVER, socket]);
    onTestFinished(() => void receiver.kill());
    await once(receiver.stdout, 'data');
    const notified = once(receiver.stdout, 'data');
    const starting = startWithFile(file, { NOTIFY_SOCKET: socket });
    expect(String(await notified)).toContain('READY=1');
    expect(await run(port, 'SET k v')).toEqual(['OK']);
    await starting;
  },
);
