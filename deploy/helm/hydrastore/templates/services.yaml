apiVersion: v1
kind: Service
metadata:
  name: {{ include "hydrastore.name" . }}
  labels: {{- include "hydrastore.labels" . | nindent 4 }}
  {{- if and .Values.service.annotations (eq .Values.service.type "ClusterIP") }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
  {{- end }}
spec:
  selector: {{- include "hydrastore.selector" . | nindent 4 }}
  ports:
    {{- include "hydrastore.clientPorts" . | nindent 4 }}
    - {name: admin, port: 8704, targetPort: admin}
{{- if ne .Values.service.type "ClusterIP" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "hydrastore.name" . }}-external
  labels: {{- include "hydrastore.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "hydrastore.selector" . | nindent 4 }}
  ports: {{- include "hydrastore.clientPorts" . | nindent 4 }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "hydrastore.name" . }}-peers
  labels:
    {{- include "hydrastore.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the nodes must find each other to become ready
  selector: {{- include "hydrastore.selector" . | nindent 4 }}
  ports:
    - {name: api, port: 8700, targetPort: api}
    - {name: peer, port: 8701, targetPort: peer}
    - {name: admin, port: 8704, targetPort: admin}
    {{- if .Values.sentinel.enabled }}
    - {name: redis, port: 8703, targetPort: redis}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
