{{- /*
The pods leave by themselves (preStop). These hooks refuse a scale-down during which they could not, and make Helm wait
until they have. A pod that has never joined, for example because it cannot be scheduled, is no obstacle.
*/ -}}
{{- $current := include "coterie.currentReplicas" . | int }}
{{- if gt $current (int .Values.replicas) }}
{{- $remaining := list }}
{{- range until (int .Values.replicas) }}
{{- $remaining = append $remaining (printf "%s-%d" (include "coterie.name" $) .) }}
{{- end }}
{{- $scripts := dict
  "pre-upgrade" (printf "coterie status $NODE --can-shrink-to %s --wait 30 || { echo 'The scale-down is refused.'; exit 1; }" (join "," $remaining))
  "post-upgrade" (printf "coterie status $NODE --members %d --wait %d" (int .Values.replicas) (int .Values.leaveTimeoutSeconds)) }}
{{- range $hook, $script := $scripts }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "coterie.name" $ }}-{{ eq $hook "pre-upgrade" | ternary "nodes-can-leave" "nodes-have-left" }}
  labels:
    {{- include "coterie.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "coterie.labels" $ | nindent 8 }}
    spec:
      {{- include "coterie.clientPod" (list $ $script) | nindent 6 }}
{{- end }}
{{- end }}
