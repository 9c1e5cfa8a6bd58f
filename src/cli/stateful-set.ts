import { readFile } from 'node:fs/promises';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Shell } from '../io/process/shell.ts';

/** Where Kubernetes mounts the credentials of a pod's service account. */
const ACCOUNT_DIRECTORY = '/var/run/secrets/kubernetes.io/serviceaccount';
const TIMEOUT_MS = 5_000;

/** Scaling to 0 and deleting the StatefulSet stop the whole cluster, and scale no pod away. */
export type StopCause = 'restart' | 'scaled-away' | 'cluster-stops';

/** The pod's service account has lost its permission, as happens when the release or the namespace is deleted. */
export class AccessDenied extends Error {}

/**
 * Why this pod stops, according to the replicas of its StatefulSet.
 *
 * @param pod its name, which is that of the StatefulSet, a hyphen and its ordinal.
 * @throws an Error with the reason if Kubernetes does not tell.
 */
export async function stopCauseOf(pod: string, env: Shell['env'], directory = ACCOUNT_DIRECTORY): Promise<StopCause> {
  const [, statefulSet, ordinal] = /^(.+)-(\d+)$/.exec(pod) ?? [];
  const [host, port] = [env['KUBERNETES_SERVICE_HOST'], env['KUBERNETES_SERVICE_PORT']];
  if (statefulSet === undefined || host === undefined) throw new Error(`${pod} is not a pod of a StatefulSet`);
  const read = (name: string): Promise<string> => readFile(join(directory, name), 'utf8');
  const [ca, token, namespace] = await Promise.all([read('ca.crt'), read('token'), read('namespace')]);
  const path = `/apis/apps/v1/namespaces/${namespace.trim()}/statefulsets/${statefulSet}/scale`;
  const headers = { authorization: `Bearer ${token.trim()}` };
  const { status, body } = await new Promise<{ status: number | undefined; body: string }>((resolve, reject) => {
    get({ host, port, path, ca, headers, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, response =>
      text(response).then(body => resolve({ status: response.statusCode, body }), reject),
    ).on('error', reject);
  });
  if (status === 404) return 'cluster-stops';
  const refusal = `Kubernetes replies ${status} to GET ${path}`;
  if (status !== 200) throw status === 401 || status === 403 ? new AccessDenied(refusal) : new Error(refusal);
  // Kubernetes omits a count of 0.
  const replicas: number = JSON.parse(body).spec?.replicas ?? 0;
  if (replicas === 0) return 'cluster-stops';
  return Number(ordinal) >= replicas ? 'scaled-away' : 'restart';
}
