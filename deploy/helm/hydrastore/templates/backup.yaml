{{- if .Values.backup.enabled -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "hydrastore.name" . }}-backup
  labels: {{- include "hydrastore.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 3600 # a stuck job would block all later ones
      template:
        metadata:
          labels: {{- include "hydrastore.labels" . | nindent 12 }}
        spec:
          {{- include "hydrastore.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              args: [backup, --dir, /backups, --keep, "{{ int .Values.backup.keep }}"]
              {{- include "hydrastore.clientContainer" . | nindent 14 }}
                {{- include "hydrastore.backupKeyEnv" . | nindent 16 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: ca, mountPath: /etc/hydrastore-ca, readOnly: true}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: {{ .Values.backup.claim | quote }}}}
            {{- include "hydrastore.caVolume" . | nindent 12 }}
{{- end }}
