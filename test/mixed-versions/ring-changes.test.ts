import { expect, it, onTestFinished } from 'vitest';
import type { TestNode } from '../e2e/test-cluster.ts';
import { DEPLOYMENTS, UpgradingCluster } from '../upgrade/upgrading-cluster.ts';
import { Writers } from '../upgrade/writers.ts';

it('Nodes of both versions leave and join under writes to databases 0 to 3', { timeout: 1_800_000 }, async () => {
  const deployment = DEPLOYMENTS['coterie start on disk'];
  const upgrading = new UpgradingCluster(deployment);
  let writers: Writers | undefined;
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.info(upgrading.log.join('\n'));
    await Promise.all([writers?.stop(), upgrading.cluster.close()]);
  });
  await upgrading.start();
  writers = new Writers(upgrading.cluster, deployment);
  const [n1, n2, n3, n4] = upgrading.cluster.nodes as [TestNode, TestNode, TestNode, TestNode];
  const steps = [
    () => upgrading.restart(n1, 'new'),
    // Slots move between the versions in both directions.
    () => upgrading.rejoin(n2, 'old'),
    () => upgrading.rejoin(n1, 'new'),
    () => upgrading.rejoin(n2, 'new'),
    () => upgrading.restart(n3, 'new'),
    // The upgrade ends with the departure of the last old node.
    () => upgrading.rejoin(n4, 'new'),
  ];
  for (const step of steps) {
    await writers.untilProgress();
    await step();
  }
  await upgrading.untilLogVersionAgreed();
  writers.upgraded();
  await writers.untilProgress();
  await writers.stop();
  await writers.expectAllWrites();
  expect([...writers.unexpectedErrors, ...upgrading.errors]).toEqual([]);
  console.info(writers.summary);
});
