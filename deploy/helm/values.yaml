# docs/operating/kubernetes.md explains how to install, scale, back up and restore.

# Build the image (docker build -t coterie:0.8.0 .) and push it to your registry.
image:
  repository: coterie
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Three nodes tolerate the loss of one.
replicas: 3

# redis: databases 0 to 15 behave like one Redis server. none: Coterie's four kinds of keyspace. Fixed at installation.
preset: none

auth:
  # The clients' password and the nodes' shared secret. Empty: generated at installation.
  password: ""
  clusterSecret: ""
  # Instead of both: a Secret with the keys `password` and `cluster-secret`. Needed with tools that only render the
  # chart, such as Argo CD, which would otherwise generate new values each time.
  existingSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt turns on TLS for clients, nodes and HTTP. The certificate must be valid as
  # a server for <Service>.<namespace>.svc, and as a client.
  existingSecret: ""
  # Whether clients must present a certificate.
  authClients: false
  # Accept plaintext too. To turn TLS on or off in a running cluster, first upgrade with this.
  optional: false

resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

# The limit on the data of one node (maxmemory-total), such as 1gb. Empty: derived from resources.limits.memory.
maxmemory: ""
maxmemoryPolicy: noeviction

# Any other setting of config/coterie.yaml, such as `keyspaces`, `shards` or `notify-keyspace-events`.
# For clients of Redis Cluster, choose the preset redis and { cluster-view: redis, shards: 3 }. They connect to the pods'
# own addresses, on the ports 6379, 16507 and 16635.
config: {}

# The volume of each node. Kubernetes does not allow changing these later.
persistence:
  size: 10Gi
  # Empty: the default class.
  storageClass: ""

backups:
  # A cron schedule, such as "0 3 * * *". Empty: only manual backups.
  schedule: ""
  # The number of scheduled backups that each node keeps.
  keep: 7
  # Each node gets a second volume for its backups. Kubernetes does not allow changing these three later.
  size: 30Gi
  storageClass: ""
  # Instead: one ReadWriteMany claim for all nodes.
  existingClaim: ""

# Point-in-time recovery. The archive is in /backups/archive, on the volume for backups.
archive:
  enabled: false
  retention: 7d
  # For each node, such as 10gb. Empty: half of its volume. Required with backups.existingClaim.
  maxSize: ""
  # Further containers of each pod, such as rclone, which can mount the volume `backups`.
  sidecars: []

# Whether pods must (DoNotSchedule) or should (ScheduleAnyway) be spread evenly.
spread:
  zones: ScheduleAnyway
  hosts: ScheduleAnyway

disruptionBudget:
  enabled: true
  maxUnavailable: 1

# The address for clients.
service:
  type: ClusterIP
  port: 6379
  annotations: {}

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# How long a pod may take to hand off its data when it is scaled away, or wait for unhealthy members when it restarts.
leaveTimeoutSeconds: 3600
# A rolling update proceeds once the previous pod has been ready for this long. Kubernetes before 1.34 ignores it.
minReadySeconds: 30

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
