import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { SLOW } from '../support/long.ts';
import { hasPromtool, promtool, promtoolOn } from '../support/promtool.ts';
import { pathOf, readFile } from '../support/read-file.ts';

const FILE = 'deploy/prometheus/alerts.yml';

interface Rule {
  readonly alert: string;
  readonly labels: { readonly severity: string };
}

const RULES = (parse(readFile(FILE)).groups as { rules: Rule[] }[]).flatMap(({ rules }) => rules);

/** Values by series, one a minute for half an hour, in promtool's notation: `0+60x30` rises by 60 each time. */
type Series = Readonly<Record<string, string>>;

const steady = (value: number): string => `${value}+0x30`;
const rising = (step: number): string => `0+${step}x30`;

/** 100 durations a minute, with the given number longer than a second. */
const durations = (name: string, slow: number): Series => ({
  [`${name}_bucket{le="0.1"}`]: rising(100 - slow),
  [`${name}_bucket{le="1"}`]: rising(100 - slow),
  [`${name}_bucket{le="+Inf"}`]: rising(100),
});

const leaders = (name: string, second: number): Series => ({
  [`${name}{instance="n1"}`]: steady(0),
  [`${name}{instance="n2"}`]: steady(second),
});

const ring = (changing: number, epochs: number, bytes: number): Series => ({
  coterie_ring_changing: steady(changing),
  coterie_ring_epoch: rising(epochs),
  coterie_ring_transferred_bytes_total: rising(bytes),
});

const antiEntropy = (ageSeconds: number, reachable: number): Series => ({
  'coterie_anti_entropy_age_seconds{peer="n2"}': steady(ageSeconds),
  'coterie_peer_reachable{peer="n2"}': steady(reachable),
  'coterie_peer_reachable{peer="n3"}': steady(1),
});

const regionLag = (seconds: number, reachable: number): Series => ({
  coterie_region_lag_seconds: steady(seconds),
  coterie_region_members: steady(3),
  coterie_region_members_reachable: steady(reachable),
});

/** A gauge that is fine at the second value. */
const gauge = (name: string, bad: number, good: number, others: Series = {}): readonly Series[] =>
  [bad, good].map(value => ({ ...others, [name]: steady(value) }));

/** For each alert: series that make it fire, and then those that do not. */
const CASES: Readonly<Record<string, readonly Series[]>> = {
  CoterieNodeDown: [...gauge('up', 0, 1), { 'up{job="other"}': steady(0) }, { up: '1+0x29 0' }],
  CoteriePeerUnreachable: gauge('coterie_peer_reachable', 0, 1),
  CoterieClockOff: gauge('coterie_clock_off', 1, 0),
  CoterieRingChangeStuck: [ring(1, 0, 0), ring(0, 0, 0), ring(1, 1, 0), ring(1, 0, 1000)],
  CoterieNoPlacementLeader: [0, 1].map(second => leaders('coterie_placement_leader', second)),
  CoterieCommandsFail: [
    { 'coterie_errors_total{code="UNAVAILABLE"}': rising(1) },
    { 'coterie_errors_total{code="UNAVAILABLE"}': '0+0x29 500' },
    { 'coterie_errors_total{code="WRONGTYPE"}': rising(1) },
  ],
  CoterieCommandsSlow: [5, 0].map(slow => durations('coterie_command_duration_seconds', slow)),
  CoterieClientsNearLimit: gauge('coterie_clients', 95, 85, { coterie_clients_limit: steady(100) }),
  CoterieNoLeader: [0, 1].map(second => leaders('coterie_raft_leader', second)),
  CoterieFrequentElections: [{ coterie_raft_term: rising(1) }, { coterie_raft_term: '1+0x27 2 3 4' }],
  CoterieVoterBehind: gauge('coterie_raft_lag_entries', 20_000, 2_000),
  CoterieHintsOld: gauge('coterie_hint_age_seconds', 1_000, 300),
  CoterieAntiEntropyStalled: [antiEntropy(1_000, 1), antiEntropy(10, 1), antiEntropy(1_000, 0)],
  CoterieMirrorBehind: gauge('coterie_mirror_sync_age_seconds', 100, 1),
  CoterieRegionAway: gauge('coterie_region_members_reachable', 0, 1),
  CoterieRegionBehind: [regionLag(100, 3), regionLag(5, 3), regionLag(100, 2)],
  CoterieArchiveBehind: gauge('coterie_archive_lag_seconds', 200, 60, { coterie_archive_failing: steady(0) }),
  CoterieDiskFailing: gauge('coterie_disk_failing', 1, 0),
  CoterieDiskFull: gauge('coterie_disk_room_bytes', 0, 2 ** 21),
  CoterieDiskNearlyFull: gauge('coterie_disk_room_bytes', 5, 15, {
    coterie_disk_free_bytes: steady(30),
    coterie_disk_size_bytes: steady(100),
  }),
  CoterieDiskSlow: [5, 0].map(slow => durations('coterie_disk_flush_duration_seconds', slow)),
  CoterieKeyspaceNearlyFull: [
    ...gauge('coterie_keyspace_limit_bytes', 100, 200, { coterie_keyspace_used_bytes: steady(95) }),
    { coterie_keyspace_used_bytes: steady(95), coterie_keyspace_limit_bytes: steady(0) },
  ],
  CoterieMemoryNearlyFull: gauge('coterie_memory_resident_bytes', 95, 85, { coterie_memory_limit_bytes: steady(100) }),
  CoterieEventLoopBusy: [58, 40].map(seconds => ({ coterie_event_loop_busy_seconds_total: rising(seconds) })),
  CoterieCertificateExpires: gauge('coterie_tls_expiry_time_seconds', 13 * 86_400, 15 * 86_400),
};

/** Each case is a cluster of its own, so that one run of promtool has them all. */
function inputOf(job: string, ofCase: Series): readonly object[] {
  return Object.entries(ofCase).map(([series, values]) => {
    const [name, labels = '}'] = series.split('{');
    return { series: labels.includes('job=') ? series : `${name}{job="${job}",${labels}`, values };
  });
}

describe('The alerts', () => {
  it.runIf(hasPromtool)('satisfy promtool', () => {
    expect(promtool(['check', 'rules', '--lint-fatal', pathOf(FILE)])).toBe('');
  });

  it.runIf(hasPromtool)('each fire in their case, and stay silent in similar ones', SLOW, () => {
    expect(Object.keys(CASES)).toEqual(RULES.map(({ alert }) => alert));
    const input = Object.entries(CASES).flatMap(([alert, cases]) =>
      cases.flatMap((series, i) => inputOf(`coterie-${alert}-${i}`, series)),
    );
    const firing = RULES.map(({ alert }) => ({
      expr: `count by (job) (ALERTS{alertname="${alert}", alertstate="firing", job=~"coterie-${alert}-.*|other"})`,
      eval_time: '30m',
      exp_samples: [{ labels: `{job="coterie-${alert}-0"}`, value: 1 }],
    }));
    const tests = [{ interval: '1m', input_series: input, promql_expr_test: firing }];
    expect(promtoolOn(['test', 'rules'], { rule_files: [pathOf(FILE)], tests })).toBe('');
  });

  it('cover every transient error of docs/using/errors.md, as the dashboard does', () => {
    const [, transient] = readFile('docs/using/errors.md').split(/^## /m);
    const codes = Array.from(transient!.matchAll(/^\| `([A-Z]+)` /gm), ([, code]) => code).sort();
    for (const file of [FILE, 'deploy/grafana/dashboards/coterie.json'])
      expect(/code=~\\?"([A-Z|]+)/.exec(readFile(file))![1]!.split('|').sort()).toEqual(codes);
  });

  it('are all in the table of docs/operating/monitoring.md, with their severities', () => {
    const rows = [...readFile('docs/operating/monitoring.md').matchAll(/^\| `(Coterie\w+)` \| (\w+) \|/gm)];
    expect(rows.map(row => row.slice(1))).toEqual(RULES.map(({ alert, labels }) => [alert, labels.severity]));
  });
});
