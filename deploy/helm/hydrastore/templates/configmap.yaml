{{- $name := include "hydrastore.name" . }}
{{- $peers := include "hydrastore.peersHost" . }}
{{- $founders := min .Values.replicas 3 | int -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "hydrastore.labels" . | nindent 4 }}
data:
  hydrastore.yaml: | {{- include "hydrastore.config" . | nindent 4 }}
  # A new cluster forms only if all of these names respond. The pods' names keep new pods from forming one while DNS
  # lists only them. Both entries are outside the pods' checksum, so that scaling restarts no pod.
  join: "{{ $peers }}:8701{{ range until $founders }},{{ $name }}-{{ . }}.{{ $peers }}:8701{{ end }}"
  bootstrap_expect: "{{ $founders }}"
