import { sum } from '../../../lib/sum.ts';
import type { NodeView, Problem, Step } from '../../reporting/views.ts';
import { shellWord } from '../shell-commands.ts';
import { capitalize, databasesOf, formatCount, listOf, namesOf, verb } from './phrases.ts';
import { outage, type Situation, warning } from './situation.ts';

const PLACEHOLDER = '<node>';

const OUTSIDE = {
  loading: { error: 'LOADING', text: 'Wait. If this persists, read its log: the disk may be full.' },
  unfounded: { error: 'CLUSTERDOWN', text: 'Start the nodes listed in --join. If they are running, read its log.' },
  out: { error: 'UNAVAILABLE', text: 'Stop it, and open the console of a member.' },
};

/** This node is not an active member, so it cannot report on the cluster. */
export function checkOutside({ self, outside }: Situation): Problem | undefined {
  if (outside === undefined) return undefined;
  const { error, text } = OUTSIDE[outside.state];
  return {
    level: 'bad',
    headline: `${self} serves no clients`,
    title: `${self} is not in a cluster: ${outside.reason}`,
    nodes: [self],
    badge: outside.state === 'loading' ? 'loading' : 'not a member',
    affected: `Clients connected to ${self}: commands on keys fail with ${error}.`,
    steps: [{ label: 'Do this', text }],
  };
}

export function checkDown(situation: Situation): Problem | undefined {
  const { down, failing, fragile, ring } = situation;
  if (down.length === 0) return undefined;
  const names = namesOf(down);
  const problem = {
    ...warning(down, 'down', `${names} ${verb(down, 'is', 'are')} down`),
    noticedAgoMs: down[0]!.awayForMs,
  };
  if (failing.length > 0)
    return { ...problem, ...outage(situation), steps: [restartStep(situation), ...rescue(situation)] };
  const risk = fragile.length === 0 ? '' : ` If one more node fails, ${databasesOf(fragile)} may become unavailable.`;
  const change = ring?.phase === 'settled' ? '' : ' The ring change may stall.';
  return {
    ...problem,
    affected: `Only clients that cannot fail over: the other nodes serve every key.${risk}${change}`,
    steps: [restartStep(situation), replace(situation)],
  };
}

function restartStep({ nodes, down, failing, reporting, command }: Situation): Step {
  const held = nodes.find(({ isHeldDown }) => isHeldDown);
  if (held !== undefined) {
    const text = `A fault command isolates ${held.name}. Undo it.`;
    return { label: 'Do this', text, command: command(`COTERIE NODE UP ${shellWord(held.name)}`) };
  }
  const hints = sum(reporting.map(({ health }) => health.hints));
  // A killed node loses its last writes, and a node that is still down may hold their only copy.
  const waiting = failing.filter(({ policy, durability }) => policy === 'quorum' && durability !== 'sync');
  const sentences = [
    `Restart ${namesOf(down)} with the same options.`,
    `${verb(down, 'It catches', 'They catch')} up automatically.`,
    ...(hints > 0 ? [`The other nodes hold ${formatCount(hints, 'hint')}.`] : []),
    ...(waiting.length > 0 && down.length > 1
      ? [`${capitalize(databasesOf(waiting))} will wait for all of them.`]
      : []),
  ];
  return { label: 'Do this', text: sentences.join(' ') };
}

/**
 * The node argument of a command that discards its data. Only the operator knows which of several nodes is lost, so the
 * command then has a placeholder, which is not a valid name.
 */
function lostNode(down: Situation['down']): string {
  return shellWord(down.length === 1 ? down[0]!.name : PLACEHOLDER);
}

function nameHint(down: Situation['down']): string {
  return down.length === 1 ? '' : `, with its name for ${PLACEHOLDER}`;
}

function replace({ down, reporting, groups }: Situation): Step {
  const label = verb(down, 'If it is lost', 'If one is lost');
  if (groups.some(({ db, hasMajority }) => db === undefined && !hasMajority))
    return { label, text: 'Start the others first: without a majority of the placement group no node can replace it.' };
  const seeds = reporting
    .slice(0, 3)
    .map(({ bus }) => `${bus.host.includes(':') ? `[${bus.host}]` : bus.host}:${bus.port}`);
  const line = `--join ${shellWord(seeds.join(','))} --replace ${lostNode(down)}`;
  return {
    label,
    text: `Start a replacement node${nameHint(down)}. It rebuilds the same keys from the other replicas.`,
    command: { where: 'add to the options of the new node', line },
  };
}

function rescue({ self, down, keyspaces, command }: Situation): readonly Step[] {
  const backup: Step = {
    label: 'If all are lost',
    text: 'Back up each surviving node, and restore into a new cluster.',
    command: command('COTERIE BACKUP rescue'),
  };
  return [
    {
      label: verb(down, 'If it is running', 'If they are running'),
      text: `The network is partitioned, and this page shows the side of ${self}. The other side may serve its clients.`,
    },
    {
      label: verb(down, 'If it is lost', 'If one is lost'),
      text: `Remove it once a majority is up${nameHint(down)}. Data that only that node holds is lost.`,
      command: command(`COTERIE NODE FORGET ${lostNode(down)}`),
    },
    ...(down.length > 1 && keyspaces.some(({ durability }) => durability !== 'none') ? [backup] : []),
  ];
}

export function checkUnresponsive({ nodes, self }: Situation): Problem | undefined {
  const silent = nodes.filter(({ contact }) => contact === 'silent');
  if (silent.length === 0) return undefined;
  return {
    ...warning(silent, 'unresponsive', `${namesOf(silent)} ${verb(silent, 'does', 'do')} not respond to ${self}`),
    noticedAgoMs: silent[0]!.awayForMs,
    affected: `Clients connected to ${namesOf(silent)} may wait.`,
    steps: [{ label: 'Do this', text: 'Check the load and the network. An unresponsive node is soon declared dead.' }],
  };
}

export function checkLinks({ nodes, reporting }: Situation): Problem | undefined {
  const live = new Map(nodes.filter(({ contact }) => contact !== 'down').map(node => [node.name, node]));
  const broken = reporting.flatMap(from =>
    from.health.unlinked.flatMap(name => (live.has(name) ? [{ from, to: live.get(name)! }] : [])),
  );
  if (broken.length === 0) return undefined;
  const pairs = [...new Set(broken.map(({ from, to }) => [from.name, to.name].sort().join('–')))];
  const title = `The ${verb(pairs, 'link', 'links')} ${listOf(pairs)} ${verb(pairs, 'is', 'are')} broken`;
  const { from, to } = broken[0]!;
  const text = `Let ${from.name} reach port ${to.bus.port} of ${to.bus.host}. If that works, its log says why there is no link.`;
  return {
    ...warning([...new Set(broken.map(link => link.to))], 'link broken', title),
    affected: 'These nodes are alive, but cannot use each other as replicas.',
    steps: [{ label: 'Do this', text }],
  };
}

/** What the page shows when it can no longer reach this node. */
export function lostConnectionOf({ self, nodes, command }: Situation): Problem {
  const isOther = ({ name, contact }: NodeView): boolean => name !== self && contact !== 'down';
  const other = nodes.find(isOther);
  const step: Step =
    other === undefined
      ? { label: 'Do this', text: `Check whether ${self} is running. This page resumes when it responds.` }
      : {
          label: 'Do this',
          text: `Query another node, or open its console. This page resumes when ${self} responds.`,
          command: command('COTERIE NODES', other),
        };
  return {
    level: 'warn',
    headline: `This page cannot reach ${self}`,
    title: `${self} does not respond to this page`,
    nodes: [self],
    badge: 'unresponsive',
    affected: 'Possibly only you: this page cannot tell whether clients are served.',
    steps: [step],
  };
}
