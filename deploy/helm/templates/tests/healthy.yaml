apiVersion: v1
kind: Pod
metadata:
  name: {{ include "coterie.name" . }}-test
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "coterie.clientPod" (list . (printf "coterie status $NODE --ready --serving --members %d --wait 240" (int .Values.replicas))) | nindent 2 }}
