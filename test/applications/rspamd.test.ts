import { join } from 'node:path';
import { expect, it } from 'vitest';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/until.ts';
import { request, requestJson } from './http.ts';
import { ProxiedCluster } from './proxied-cluster.ts';
import { directoryWith, EVENTUALLY, startService } from './service.ts';

/** The classifier's default: it needs this many messages of each class. */
const MIN_LEARNS = 200;
const MESSAGES = 2 * MIN_LEARNS + 40;
/** A recipient gets this many messages a day. */
const RATE_LIMIT = 3;
const RATE_LIMITED = 'Ratelimit "to" exceeded';

/** Only modules that use Redis, and neither DNS lists nor remote maps. */
const MODULES = ['greylist', 'ratelimit', 'history_redis'];

async function startRspamd(redisPort: number): Promise<string> {
  const [port, dnsPort] = await freePorts(2);
  const directory = directoryWith(path => ({
    'local.d/redis.conf': `servers = "127.0.0.1:${redisPort}";`,
    'local.d/ratelimit.conf': `rates { to = { bucket = { burst = ${RATE_LIMIT}; rate = "1 / 1d"; } } }`,
    'rspamd.conf': `
options {
  filters = "";
  tempdir = "${path}";
  url_tld = "$SHAREDIR/effective_tld_names.dat";
  disable_hyperscan = true;
  disable_monitoring = true;
  dns { nameserver = ["127.0.0.1:${dnsPort}"]; }
}
logging { type = "console"; level = "error"; }
worker "controller" { bind_socket = "127.0.0.1:${port}"; secure_ip = "127.0.0.1"; count = 1; }
group "statistics" { symbols { BAYES_SPAM { weight = 5.1; } BAYES_HAM { weight = -3; } } }
.include "$CONFDIR/actions.conf"
.include "$CONFDIR/statistic.conf"
${['redis', ...MODULES].map(name => `.include "$CONFDIR/modules.d/${name}.conf"`).join('\n')}
modules { ${MODULES.map(name => `path = "$PLUGINSDIR/${name}.lua";`).join(' ')} }
`,
  }));
  const variables = ['LOCAL_CONFDIR', 'DBDIR', 'RUNDIR'].map(name => `--var=${name}=${directory}`);
  const url = `http://127.0.0.1:${port}`;
  await startService(['rspamd', '--no-fork', '--insecure', '--config', join(directory, 'rspamd.conf'), ...variables], {
    isReady: async () => (await request(`${url}/ping`)).ok,
  });
  return url;
}

type Kind = 'spam' | 'ham';

const TEXTS: Readonly<Record<Kind, string>> = {
  spam: 'Congratulations winner, claim your lottery prize today: cheap pills, casino bonus, guaranteed profit without risk',
  ham: 'Attached are the minutes from our planning meeting; please review the budget draft before Thursday afternoon',
};

function message(kind: Kind, id: string): string {
  const headers = `From: sender@example.org\r\nTo: ann@example.com\r\nMessage-ID: <${id}@example.org>\r\nSubject: ${kind}`;
  return `${headers}\r\n\r\n${TEXTS[kind]} reference${id}\r\n`;
}

interface Verdict {
  readonly action: string;
  readonly symbols: Readonly<Record<string, unknown>>;
  readonly messages: { readonly smtp_message?: string };
}

it('Rspamd learns, classifies, greylists and limits rates, while the leader dies', async () => {
  const cluster = await ProxiedCluster.start();
  const url = await startRspamd(cluster.port);
  const kindOf = (i: number): Kind => (i % 2 === 0 ? 'spam' : 'ham');
  const learn = (i: number) =>
    request(`${url}/learn${kindOf(i)}`, { method: 'POST', body: message(kindOf(i), `${i}`) });
  let checks = 0;
  /** Scans a new message, by default for a new recipient. */
  const check = async (kind: Kind, to = `user${checks}`): Promise<Verdict> => {
    const headers = { ip: '192.0.2.1', from: 'sender@example.org', rcpt: `${to}@example.com` };
    const body = message(kind, `checked${checks++}`);
    return (await (await request(`${url}/checkv2`, { method: 'POST', body, headers })).json()) as Verdict;
  };
  // Rspamd skips a module whose Redis takes more than a second, as on a busy machine. So verdicts are polled.
  const verdictOf = async (kind: Kind): Promise<string> => {
    const { action, symbols } = await check(kind);
    return `${action}: ${Object.keys(symbols).toSorted()}`;
  };
  const refusal = async () => (await check('ham', 'busy')).messages.smtp_message;
  await expect.poll(refusal, EVENTUALLY).toBe(RATE_LIMITED);
  const lastBefore = `checked${checks - 1}@example.org`;

  // Rspamd reports an error for a connection that breaks or times out, and leaves the retry to its client.
  await cluster.whileLeaderDies(MESSAGES, i => until(`message ${i} is learned`, async () => (await learn(i)).ok));

  const stat = () => requestJson<{ statfiles: { revision: number }[] }>(`${url}/stat`);
  const areLearned = async () => (await stat()).statfiles.map(({ revision }) => revision >= MIN_LEARNS);
  await expect.poll(areLearned, EVENTUALLY).toEqual([true, true]);
  await expect.poll(() => verdictOf('ham'), EVENTUALLY).toBe('no action: BAYES_HAM');
  await expect.poll(() => verdictOf('spam'), EVENTUALLY).toBe('soft reject: BAYES_SPAM,GREYLIST');
  // The bucket was filled, and the history begun, before the leader died.
  expect(await refusal()).toBe(RATE_LIMITED);
  const history = async () =>
    (await requestJson<{ rows: { 'message-id': string }[] }>(`${url}/history`)).rows.map(row => row['message-id']);
  await expect
    .poll(history, EVENTUALLY)
    .toEqual(expect.arrayContaining([lastBefore, `checked${checks - 1}@example.org`]));
  await cluster.expectUsed('exec', 'hget', 'evalsha', 'setex', 'lpush');
});
