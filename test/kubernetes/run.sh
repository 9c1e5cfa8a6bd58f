#!/usr/bin/env bash
# Runs the Helm chart in the cluster of kubectl's current context, under a client that writes through the Service, and
# checks after each step that no acknowledged write is lost.
#
#   test/kubernetes/run.sh IMAGE:TAG [HELM OPTIONS...]
#
# Needs kubectl, helm and openssl, an image that the cluster can pull, and 13 volumes of the default storage class.
# It works in a new namespace, which it deletes at the end unless KEEP=yes.
set -euo pipefail
cd "$(dirname "$0")/../.."

[[ ${1:-} = *:* ]] || { sed -n '2,8s/^# \{0,1\}//p' test/kubernetes/run.sh >&2; exit 2; }
image=$1 options=("${@:2}") namespace=coterie-test-$RANDOM password=$(openssl rand -hex 16) wait=600
work=$(mktemp -d)

kube() { kubectl --namespace "$namespace" "$@"; }
step() { echo "== $SECONDS s: $*"; }
fail() { echo "FAILED: $*" >&2; exit 1; }
client() { kube exec client -- node /client/client.mjs "$@"; }
await() {
  local end=$((SECONDS + wait))
  until "${@:2}" >/dev/null 2>&1; do ((SECONDS < end)) || fail "timed out waiting until $1"; sleep 2; done
}
clean_up() {
  local status=$?
  if ((status != 0)); then
    kube get pods || true
    kube logs --selector app.kubernetes.io/name=coterie --prefix --tail 15 --max-log-requests 20 || true
  fi
  rm -rf "$work"
  [ "${KEEP:-}" = yes ] || kubectl delete namespace "$namespace" --wait=false >/dev/null
  exit $status
}

install() {
  helm install "$1" deploy/helm --namespace "$namespace" --wait --timeout ${wait}s \
    --set-string "image.repository=${image%:*},image.tag=${image##*:},auth.password=$password" \
    --set resources.requests.cpu=50m,resources.requests.memory=256Mi,resources.limits.memory=1Gi \
    --set persistence.size=1Gi,backups.size=1Gi,minReadySeconds=5 "${@:2}" "${options[@]}" >/dev/null
}
upgrade() { helm upgrade coterie deploy/helm --namespace "$namespace" --reuse-values --timeout ${wait}s "$@"; }

# The cluster has this many healthy members, has acknowledged writes since the last check, and has lost none.
written=0
has_written() { (($(client count) > written + 20)); }
check() {
  kube rollout status statefulset/coterie --timeout ${wait}s >/dev/null
  kube exec coterie-0 -- coterie status --ready --members "$1" --wait $wait >/dev/null 2>"$work/status" ||
    fail "$(tail -n 1 "$work/status")"
  written=$(client count)
  await "the client writes again" has_written
  client verify coterie
}
pod_ids() { kube get pods coterie-{0,1,2} --output 'jsonpath={.items[*].metadata.uid}'; }

kubectl create namespace "$namespace" >/dev/null
trap clean_up EXIT
kubectl label namespace "$namespace" pod-security.kubernetes.io/enforce=restricted >/dev/null

step "install in the namespace $namespace"
install coterie
helm test coterie --namespace "$namespace" --timeout ${wait}s >/dev/null
kube create configmap client --from-file test/kubernetes/client.mjs >/dev/null
kube create --filename - >/dev/null <<END
apiVersion: v1
kind: Pod
metadata: { name: client }
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: RuntimeDefault } }
  containers:
    - name: client
      image: $image
      command: [node, /client/client.mjs, write, coterie]
      env: [{ name: PASSWORD, value: "$password" }]
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
      volumeMounts: [{ name: client, mountPath: /client }]
  volumes: [{ name: client, configMap: { name: client } }]
END
kube wait pod/client --for condition=Ready --timeout ${wait}s >/dev/null
check 3

step "upgrade, which restarts every pod"
before=$(pod_ids)
upgrade --set config.maxclients=5000 --set 'backups.schedule=0 0 29 2 *,backups.keep=1' >/dev/null
check 3
for id in $(pod_ids); do [[ $before != *$id* ]] || fail "a pod was not restarted"; done

step "upgrade while a member is down, which waits for it"
signal_node() { kube exec "$1" -- sh -c "kill -$2 \$(cat /proc/1/task/1/children)"; }
waits_for_it() { kube logs coterie-2 | grep 'cannot spare this node yet: coterie-0 is'; }
signal_node coterie-0 STOP
upgrade --set config.maxclients=6000 >/dev/null
await "coterie-2 waits for coterie-0" waits_for_it
kube exec coterie-2 -- coterie status --serving --wait 30 >/dev/null || fail "the cluster has lost its majority"
signal_node coterie-0 CONT || true # The liveness probe may have restarted it.
check 3

step "scale to 5 beyond a quota, and back"
kube create quota claims --hard persistentvolumeclaims=6 >/dev/null
upgrade --set replicas=5 >/dev/null
upgrade --set replicas=3 >/dev/null
kube delete quota claims >/dev/null
check 3

step "scale to 5"
before=$(pod_ids)
upgrade --set replicas=5 >/dev/null
check 5

step "scale to 3 while a member is down, which is refused"
sees_it_down() { kube exec coterie-0 -- coterie status | grep -E '^coterie-4 +dead'; }
signal_node coterie-4 STOP
await "coterie-4 counts as dead" sees_it_down
if upgrade --set replicas=3 >"$work/refusal" 2>&1; then fail "the upgrade succeeded"; fi
signal_node coterie-4 CONT || true # The liveness probe may have restarted it.
kube logs job/coterie-nodes-can-leave | grep '^coterie: the cluster cannot shrink: coterie-4 is'
check 5

step "scale to 3"
upgrade --set replicas=3 >/dev/null
check 3
[ "$(pod_ids)" = "$before" ] || fail "scaling has restarted a pod"

step "divide the strong keyspace into shards, which the remaining steps use"
kube exec coterie-0 -- coterie reshard --db 3 --shards 5 >/dev/null
check 3

step "scale to 5 and back with kubectl, as applying the plain manifest again does"
kube scale statefulset/coterie --replicas 5 >/dev/null
check 5
kube scale statefulset/coterie --replicas 3 >/dev/null
check 3

step "delete a pod"
kube delete pod coterie-1 >/dev/null
await "the pod is back" kube exec coterie-1 -- coterie status --ready
check 3

step "lose a volume"
kube exec coterie-2 -- touch /data/lost
kube delete persistentvolumeclaim data-coterie-2 --wait=false >/dev/null
kube delete pod coterie-2 >/dev/null
await "the node has its data again" kube exec coterie-2 -- coterie status --ready
kube exec coterie-2 -- sh -c 'test ! -e /data/lost' || fail "the volume is the old one"
check 3

step "uninstall and install again, which keeps the data and the password"
helm uninstall coterie --namespace "$namespace" >/dev/null
kube wait pod --selector app=coterie --for delete --timeout ${wait}s >/dev/null
for values in replicas=1 preset=redis; do
  if install coterie --set $values 2>"$work/refusal"; then fail "the installation with $values succeeded"; fi
  grep 'the claims' "$work/refusal"
done
install coterie --set 'auth.password=,backups.schedule=0 0 29 2 *,backups.keep=1'
check 3

step "back up twice, of which one backup is kept"
backed_up=$(client count)
for job in first second; do
  kube create job "$job" --from cronjob/coterie-backup >/dev/null
  kube wait "job/$job" --for condition=Complete --timeout ${wait}s >/dev/null
done
has_one_backup() { [ "$(kube exec "$1" -- sh -c 'ls -d /backups/scheduled-*' | wc -l)" = 1 ]; }
for pod in coterie-{0,1,2}; do await "$pod has deleted its older backup" has_one_backup "$pod"; done

step "restore the backup into a second release, which has one node, two shards and TLS"
host=restored-coterie.$namespace.svc
openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=coterie -addext "subjectAltName=DNS:$host" \
  -keyout "$work/tls.key" -out "$work/tls.crt" 2>/dev/null
kube create secret generic tls --from-file "$work/tls.key" --from-file "$work/tls.crt" --from-file "ca.crt=$work/tls.crt" >/dev/null
install restored --set replicas=1,config.shards=2,tls.existingSecret=tls
helm test restored --namespace "$namespace" --timeout ${wait}s >/dev/null
for pod in coterie-{0,1,2}; do
  kube exec "$pod" -- sh -c 'cd /backups && tar c scheduled-*' | kube exec --stdin restored-coterie-0 -- tar x -C /backups
done
kube exec restored-coterie-0 -- sh -c 'coterie restore --from /backups/scheduled-*/*'
kube exec client -- env "CA=$(cat "$work/tls.crt")" node /client/client.mjs verify "$host" "$backed_up"

step "passed; $(kube logs client | wc -l) writes got an error instead of an acknowledgement"
