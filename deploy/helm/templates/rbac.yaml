# A stopping pod reads the number of replicas, to tell a scale-down from a restart.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "coterie.name" . }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "coterie.name" . }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [{{ include "coterie.name" . }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "coterie.name" . }}
  labels:
    {{- include "coterie.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "coterie.name" . }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "coterie.name" . }} }
