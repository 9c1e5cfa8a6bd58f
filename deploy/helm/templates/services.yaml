# The address for clients. It routes only to ready nodes.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "coterie.name" . }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "coterie.selector" . | nindent 4 }}
  ports:
    - { name: redis, port: {{ .Values.service.port }}, targetPort: redis }
---
# The nodes find each other by this name before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "coterie.name" . }}-nodes
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "coterie.selector" . | nindent 4 }}
  ports:
    - { name: redis, port: 6379 }
    - { name: bus, port: 16379 }
    - { name: http, port: 8080 }
