import { spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Where `scripts/install-test-tools.sh` puts Helm. */
const INSTALLED = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'coterie/helm/bin/helm');
const HELM = existsSync(INSTALLED) ? INSTALLED : 'helm';
export const CHART = fileURLToPath(new URL('../deploy/helm', import.meta.url));

const HEADER = `# Three nodes with volumes. Generated from deploy/helm by "npm run manifest:write".
# Build the image, push it to your registry and name it below. Then:
#
#   kubectl create secret generic coterie --from-literal=password=… --from-literal=cluster-secret=…
#   kubectl apply -f deploy/kubernetes/coterie.yaml
#   kubectl exec coterie-0 -- coterie status
#
# Clients in the cluster use redis://:PASSWORD@coterie:6379. See docs/operating/kubernetes.md.
`;

export function hasHelm(): boolean {
  return spawnSync(HELM, ['version']).status === 0;
}

/** @returns the standard output. @throws an Error with Helm's message. */
export function helm(...args: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync(HELM, args, { encoding: 'utf8' });
  if (status !== 0) throw error ?? new Error(stderr + stdout);
  return stdout;
}

/** The text of `deploy/kubernetes/coterie.yaml`. Versions of Helm differ in the blank lines that they leave. */
export function plainManifest(): string {
  const rendered = helm('template', 'coterie', CHART, '--skip-tests', '--set', 'auth.existingSecret=coterie');
  return HEADER + rendered.replaceAll(/^(# Source: .*)?\n/gm, '');
}

if (import.meta.main) writeFileSync(new URL('../deploy/kubernetes/coterie.yaml', import.meta.url), plainManifest());
