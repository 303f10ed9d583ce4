apiVersion: v1
kind: Pod
metadata:
  name: {{ include "hydrastore.name" . }}-test
  labels: {{- include "hydrastore.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "hydrastore.pod" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: health # needs no key
      args: [health]
      {{- include "hydrastore.clientContainer" . | nindent 6 }}
      volumeMounts: [{name: ca, mountPath: /etc/hydrastore-ca, readOnly: true}]
    {{- if .Values.backup.enabled }}
    - name: backup-key # a linearizable read with the backup job's key
      args: [whoami]
      {{- include "hydrastore.clientContainer" . | nindent 6 }}
        {{- include "hydrastore.backupKeyEnv" . | nindent 8 }}
      volumeMounts: [{name: ca, mountPath: /etc/hydrastore-ca, readOnly: true}]
    {{- end }}
  volumes: {{- include "hydrastore.caVolume" . | nindent 4 }}
