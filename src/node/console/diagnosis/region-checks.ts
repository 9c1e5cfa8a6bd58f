import { regionOf, regionsOf } from '../../../lib/region.ts';
import type { Problem, Step } from '../../reporting/views.ts';
import { shellWord } from '../shell-commands.ts';
import { listOf, verb } from './phrases.ts';
import { outage, type Situation, warning } from './situation.ts';

/** Well above the lag that a reconnection causes, which is one anti-entropy interval. */
const FAR_BEHIND_MS = 60_000;

const USE_LOCAL_QUORUM: Step = {
  label: 'Meanwhile',
  text: 'Clients that use COTERIE CONSISTENCY READ LOCAL-QUORUM WRITE LOCAL-QUORUM need only their own region.',
};

/** All nodes of another region are down. From here, a partition and the loss of the region look the same. */
export function checkRegionsAway(situation: Situation): Problem | undefined {
  const { away, failing, command } = situation;
  const names = regionsOf(away);
  if (names.length === 0) return undefined;
  const title = `The ${verb(names, 'region', 'regions')} ${listOf(names)} ${verb(names, 'is', 'are')} away`;
  const held = away.find(({ isHeldDown }) => isHeldDown);
  const restore: Step =
    held === undefined
      ? {
          label: 'Do this',
          text: 'Restore the network, or restart the nodes. The regions then catch up automatically. Until then, tombstones use more and more memory.',
        }
      : {
          label: 'Do this',
          text: `A fault command isolates ${held.name}. Undo it.`,
          command: command(`COTERIE NODE UP ${shellWord(held.name)}`),
        };
  const forget: Step = {
    label: verb(names, 'If it is lost', 'If one is lost'),
    text: 'Remove the region, but only if its nodes have stopped for good. Writes that it has not sent are lost.',
    command: command(`COTERIE REGION FORGET ${shellWord(names.length === 1 ? names[0]! : '<region>')}`),
  };
  return {
    ...warning(away, 'away', title),
    noticedAgoMs: away[0]!.awayForMs,
    affected: `Clients here do not see new writes from ${listOf(names)}, whose nodes may still serve their own clients.`,
    ...(failing.length > 0 && outage(situation)),
    steps: [restore, ...(failing.some(({ policy }) => policy === 'quorum') ? [USE_LOCAL_QUORUM] : []), forget],
  };
}

/** A region is fully reachable, but has not caught up. */
export function checkRegionLag({ regions, nodes }: Situation): Problem | undefined {
  // A region that joins lags until it has merged its slots.
  const joining = new Set(nodes.filter(({ ring }) => ring === 'joining').map(regionOf));
  const names = (regions?.others ?? [])
    .filter(
      ({ name, members, reachable, lagMs = 0 }) => reachable === members && lagMs > FAR_BEHIND_MS && !joining.has(name),
    )
    .map(({ name }) => name);
  if (names.length === 0) return undefined;
  return {
    ...warning(
      [],
      '',
      `The ${verb(names, 'region', 'regions')} ${listOf(names)} ${verb(names, 'is', 'are')} catching up`,
    ),
    affected: `Clients in ${listOf(names)} may not see older writes from ${regions!.own} yet.`,
    steps: [
      {
        label: 'Do this',
        text: 'Wait. If this persists, check the bandwidth between the regions, or raise hint-replay-rate and repair-rate.',
      },
    ],
  };
}
