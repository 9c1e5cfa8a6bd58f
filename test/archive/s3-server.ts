import { writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { temporaryDir } from '../cli/server-process.ts';
import { freePorts } from '../support/free-ports.ts';
import { Subprocess } from '../support/subprocess.ts';

/** Where `install.sh` puts the tools. */
const TOOLS = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'coterie/s3/bin');
const CREDENTIALS = { accessKey: 'test-access', secretKey: 'test-secret' };

export type Rclone = (args: readonly string[]) => Promise<void>;

/**
 * Starts SeaweedFS on the loopback interface, with the bucket `coterie`. Neither tool gets the user's environment or
 * configuration. @returns an rclone whose remote `s3` is that server.
 */
export async function startS3(): Promise<Rclone> {
  const home = temporaryDir();
  const listeners = ['s3', 'master', 'volume', 'filer'].flatMap(part => [`${part}.port`, `${part}.port.grpc`]);
  const ports = await freePorts(listeners.length);
  const identity = { name: 'test', credentials: [CREDENTIALS], actions: ['Admin', 'Read', 'Write', 'List'] };
  writeFileSync(join(home, 's3.json'), JSON.stringify({ identities: [identity] }));
  const flags = [
    ...listeners.map((name, i) => `-${name}=${ports[i]}`),
    ...['-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false', '-s3.port.iceberg=0'],
    ...[`-dir=${home}`, '-volume.max=32', '-s3', `-s3.config=${home}/s3.json`],
    ...['s3', 'filer'].map(part => `-${part}.localSocket=${home}/${part}.sock`),
  ];
  const server = new Subprocess([join(TOOLS, 'weed'), 'server', ...flags], { env: { HOME: home }, cwd: home });
  onTestFinished(() => server.kill());

  const env = {
    HOME: home,
    RCLONE_CONFIG_S3_TYPE: 's3',
    RCLONE_CONFIG_S3_PROVIDER: 'SeaweedFS',
    RCLONE_CONFIG_S3_ENDPOINT: `http://127.0.0.1:${ports[0]}`,
    RCLONE_CONFIG_S3_REGION: 'us-east-1',
    RCLONE_CONFIG_S3_ENV_AUTH: 'false',
    RCLONE_CONFIG_S3_ACCESS_KEY_ID: CREDENTIALS.accessKey,
    RCLONE_CONFIG_S3_SECRET_ACCESS_KEY: CREDENTIALS.secretKey,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const rclone: Rclone = async args => {
    const child = new Subprocess([join(TOOLS, 'rclone'), ...args], { env });
    if ((await child.ended).status !== 0) throw new Error(`rclone ${args.join(' ')}:\n${child.tail}`);
  };
  await server.untilReady(() => rclone(['mkdir', 's3:coterie']).then(() => true));
  return rclone;
}
