apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "hydrastore.name" . }}
  labels: {{- include "hydrastore.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "hydrastore.selector" . | nindent 6 }}
