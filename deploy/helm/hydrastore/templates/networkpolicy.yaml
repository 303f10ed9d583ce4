{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "hydrastore.name" . }}
  labels: {{- include "hydrastore.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "hydrastore.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: # the nodes, on all ports
        - podSelector:
            matchLabels: {{- include "hydrastore.selector" . | nindent 14 }}
    - from:
        - podSelector: # the backup job and the test
            matchLabels:
              app.kubernetes.io/name: hydrastore
              app.kubernetes.io/instance: {{ .Release.Name | quote }}
        {{- with .Values.networkPolicy.admins }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - {port: 8704}
    {{- /* Kubernetes reads an empty "from" as all sources, so the rule must be absent. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - {port: 8700}
        {{- if include "hydrastore.servesRedis" $ }}
        - {port: 8703}
        {{- end }}
        {{- if $.Values.sentinel.enabled }}
        - {port: 26379}
        {{- end }}
    {{- end }}
{{- end }}
