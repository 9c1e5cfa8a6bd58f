{{- $preset := dig "data" "preset" .Values.preset (lookup "v1" "ConfigMap" .Release.Namespace (include "coterie.name" .)) }}
{{- if ne $preset .Values.preset }}
{{- fail (printf "preset cannot change from %s: install a second release, and copy the data into it" $preset) }}
{{- end }}
{{- range $name, $_ := .Values.config }}
{{- if regexMatch "^(name|preset|zone|bind|(bus-|http-|tls-)?port|join|expect-nodes|password|cluster-secret|(data|backup)-dir|maxmemory-(total|policy)|leave-on-shutdown|tls-(cluster|replication|http|auth-clients|(cert|key|ca-cert)-file))$" $name }}
{{- fail (printf "config.%s is managed by the chart: remove it, and see values.yaml for the value that sets it" $name) }}
{{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "coterie.name" . }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
data:
  preset: {{ .Values.preset }}
  # Only the bootstrap uses it. It is here and not in the pod template, so that scaling restarts no pod.
  expect-nodes: {{ .Values.replicas | quote }}
  {{- with .Values.config }}
  coterie.yaml: |
    {{- toYaml . | nindent 4 }}
  {{- end }}
