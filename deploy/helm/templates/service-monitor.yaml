{{- if .Values.serviceMonitor.enabled -}}
{{- $name := include "coterie.name" . -}}
# The operator takes a user name only from a Secret.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-metrics
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
stringData:
  username: default
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "coterie.labels" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      interval: {{ .Values.serviceMonitor.interval }}
      # The alerts in deploy/prometheus expect one job for each cluster, with a name that starts with "coterie".
      relabelings:
        - { targetLabel: job, replacement: coterie/{{ .Release.Namespace }}/{{ .Release.Name }} }
      basicAuth:
        username: { name: {{ $name }}-metrics, key: username }
        password: { name: {{ include "coterie.secretName" . }}, key: password }
      {{- with .Values.tls.existingSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ $.Release.Namespace }}.svc
        ca:
          secret: { name: {{ . }}, key: ca.crt }
      {{- end }}
{{- end }}
