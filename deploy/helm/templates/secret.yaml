{{- if not .Values.auth.existingSecret }}
{{- $stored := dig "data" dict (lookup "v1" "Secret" .Release.Namespace (include "coterie.name" .)) }}
{{- $clusterSecret := get $stored "cluster-secret" | b64dec }}
{{- $isRunning := include "coterie.currentReplicas" . | int }}
{{- if and $isRunning $clusterSecret .Values.auth.clusterSecret (ne $clusterSecret .Values.auth.clusterSecret) }}
{{- fail "auth.clusterSecret cannot change in a rolling update, because nodes with different secrets do not connect: scale the StatefulSet to 0, and upgrade again" }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "coterie.name" . }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
  annotations:
    # It outlives the release like the claims, and can become auth.existingSecret.
    helm.sh/resource-policy: keep
data:
  password: {{ .Values.auth.password | default (get $stored "password" | b64dec) | default (randAlphaNum 32) | b64enc }}
  cluster-secret: {{ .Values.auth.clusterSecret | default $clusterSecret | default (randAlphaNum 32) | b64enc }}
{{- else if or .Values.auth.password .Values.auth.clusterSecret }}
{{- fail "auth.existingSecret replaces auth.password and auth.clusterSecret: set either it or them" }}
{{- end }}
