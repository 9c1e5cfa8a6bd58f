{{/* The name of the StatefulSet and the clients' Service. The limit leaves room for the suffixes of a CronJob. */}}
{{- define "coterie.name" -}}
{{- contains "coterie" .Release.Name | ternary .Release.Name (printf "%s-coterie" .Release.Name) | trunc 45 | trimSuffix "-" -}}
{{- end }}

{{- define "coterie.labels" -}}
app.kubernetes.io/name: coterie
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* Selects the nodes' pods, and not those of jobs. */}}
{{- define "coterie.selector" -}}
app: {{ include "coterie.name" . }}
{{- end }}

{{/* The replicas of the StatefulSet before this install or upgrade; 0 if there is none. */}}
{{- define "coterie.currentReplicas" -}}
{{- dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "coterie.name" .)) -}}
{{- end }}

{{- define "coterie.secretName" -}}
{{- .Values.auth.existingSecret | default (include "coterie.name" .) -}}
{{- end }}

{{/*
The limit on a node's data. The process needs 384 MiB plus 1.25 times its data, and `coterie leave` runs in the same
container. The rest is a reserve for snapshots and clients' buffers.
*/}}
{{- define "coterie.maxmemory" -}}
{{- $limit := dig "limits" "memory" "" .Values.resources -}}
{{- if .Values.maxmemory -}}
{{- .Values.maxmemory -}}
{{- else if not $limit -}}
0
{{- else -}}
{{- $units := dict "M" 1e6 "G" 1e9 "T" 1e12 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $mebibytes := divf (mulf (regexFind "^[0-9.]+" $limit) (get $units (regexFind "[A-Za-z]+$" $limit))) 1048576 | int -}}
{{- if lt $mebibytes 512 -}}
{{- fail (printf "resources.limits.memory is %s, but a node needs at least 512Mi" $limit) -}}
{{- end -}}
{{- div (sub $mebibytes 448) 2 -}}mb
{{- end -}}
{{- end }}

{{/* What all containers have in common. It satisfies the Pod Security level `restricted`. */}}
{{- define "coterie.container" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* What all pods have in common. */}}
{{- define "coterie.pod" -}}
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/*
The spec of a pod that runs a shell script once. In it, $NODE holds the options that connect `coterie` to the clients'
Service. Takes a list of the root context and the script.
*/}}
{{- define "coterie.clientPod" -}}
{{- $root := first . -}}
{{- $usesTls := and $root.Values.tls.existingSecret (not $root.Values.tls.optional) -}}
{{- include "coterie.pod" $root }}
restartPolicy: Never
automountServiceAccountToken: false
containers:
  - name: coterie
    {{- include "coterie.container" $root | nindent 4 }}
    command: [tini, --, sh, -ec, {{ last . | quote }}]
    terminationMessagePolicy: FallbackToLogsOnError
    env:
      - name: NODE
        {{- if $usesTls }}
        value: -h {{ include "coterie.name" $root }}.{{ $root.Release.Namespace }}.svc -p {{ $root.Values.service.port }} --tls --cacert /tls/ca.crt --cert /tls/tls.crt --key /tls/tls.key
        {{- else }}
        value: -h {{ include "coterie.name" $root }} -p {{ $root.Values.service.port }}
        {{- end }}
      - name: COTERIE_PASSWORD
        valueFrom:
          secretKeyRef: { name: {{ include "coterie.secretName" $root }}, key: password }
    resources:
      requests: { cpu: 50m, memory: 128Mi }
      limits: { memory: 256Mi }
    {{- if $usesTls }}
    volumeMounts:
      - { name: tls, mountPath: /tls, readOnly: true }
volumes:
  - name: tls
    secret: { secretName: {{ $root.Values.tls.existingSecret }} }
    {{- end }}
{{- end }}
