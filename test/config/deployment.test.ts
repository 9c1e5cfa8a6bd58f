import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { readFile } from '../support/read-file.ts';

it('The image, the Helm chart, the Kubernetes manifest and the lock file have the version of the package', () => {
  const { version } = JSON.parse(readFile('package.json'));
  const lock = JSON.parse(readFile('package-lock.json'));
  expect([lock.version, lock.packages[''].version]).toEqual([version, version]);
  expect(readFile('Dockerfile')).toContain(`org.opencontainers.image.version="${version}"`);
  expect(parse(readFile('deploy/helm/Chart.yaml'))).toMatchObject({ version, appVersion: version });
  expect(readFile('deploy/kubernetes/coterie.yaml')).toContain(`image: coterie:${version}\n`);
});

it('No compose file holds up the shutdown of the machine: Docker waits for the longest grace period', () => {
  for (const file of ['compose.yaml', 'deploy/compose.scale.yaml']) {
    const services = Object.values(parse(readFile(file), { merge: true }).services) as { stop_grace_period: string }[];
    for (const { stop_grace_period } of services) expect(stop_grace_period).toBe('15s');
  }
});

it('No two services of a compose file build the same tag', () => {
  for (const file of ['compose.yaml', 'deploy/compose.scale.yaml']) {
    const { services } = parse(readFile(file), { merge: true });
    const tags = Object.values<{ build?: string; image?: string }>(services).flatMap(({ build, image }) =>
      build && image ? [image] : [],
    );
    expect(tags).toEqual([...new Set(tags)]);
  }
});
