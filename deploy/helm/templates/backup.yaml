{{- if .Values.backups.schedule -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "coterie.name" . }}-backup
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backups.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # While a node is down every attempt fails, but still replaces the oldest backup of the other nodes.
      backoffLimit: 0
      template:
        metadata:
          labels:
            {{- include "coterie.labels" . | nindent 12 }}
        spec:
          {{- include "coterie.clientPod" (list . "coterie backup $NODE --all scheduled-`date -u +%Y%m%dT%H%M%SZ`") | nindent 10 }}
{{- end }}
