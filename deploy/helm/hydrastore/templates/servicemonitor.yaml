{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "hydrastore.name" . }}
  labels: {{- merge (deepCopy .Values.serviceMonitor.labels) (include "hydrastore.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name # the alerts and the dashboard expect job="hydrastore"
  selector:
    matchLabels:
      app.kubernetes.io/name: hydrastore
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: admin
      interval: {{ .Values.serviceMonitor.interval }}
      scheme: {{ include "hydrastore.scheme" . }}
      {{- if .Values.tls.secret }}
      tlsConfig:
        serverName: {{ include "hydrastore.host" . }}
        {{- if .Values.tls.caEntry }}
        ca: {secret: {name: {{ .Values.tls.secret | quote }}, key: {{ .Values.tls.caEntry | quote }}}}
        {{- end }}
      {{- end }}
{{- end }}
