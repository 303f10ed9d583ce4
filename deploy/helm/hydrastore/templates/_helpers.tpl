{{/* The name of the StatefulSet and the client Service. 45 characters leave space for the suffix of a CronJob. */}}
{{- define "hydrastore.name" -}}
{{- $name := ternary .Release.Name (printf "%s-hydrastore" .Release.Name) (contains "hydrastore" .Release.Name) -}}
{{- $name | trunc 45 | trimSuffix "-" -}}
{{- end -}}

{{/* The DNS name of the client Service. */}}
{{- define "hydrastore.host" -}}
{{ include "hydrastore.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The DNS name of the headless Service, below which each pod has its own name. */}}
{{- define "hydrastore.peersHost" -}}
{{ include "hydrastore.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "hydrastore.scheme" -}}
{{ if .Values.tls.secret }}https{{ else }}http{{ end }}
{{- end -}}

{{/* The labels of the nodes' pods. The backup and test pods lack the component, so that no Service selects them. */}}
{{- define "hydrastore.selector" -}}
app.kubernetes.io/name: hydrastore
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: node
{{- end -}}

{{- define "hydrastore.labels" -}}
app.kubernetes.io/name: hydrastore
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* The fields that all pod specifications share. */}}
{{- define "hydrastore.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The fields that all containers share. */}}
{{- define "hydrastore.container" -}}
{{- $missing := "set image.repository: no image is published, so build one with `make image` and push it" -}}
image: "{{ required $missing .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* A container that runs the CLI against the admin port. Append to its env. Its pod needs hydrastore.caVolume. */}}
{{- define "hydrastore.clientContainer" -}}
{{ include "hydrastore.container" . }}
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 256Mi}
env:
  - {name: HYDRASTORE_ADDRESS, value: "{{ include "hydrastore.scheme" . }}://{{ include "hydrastore.host" . }}:8704"}
  {{- if and .Values.tls.secret .Values.tls.caEntry }}
  - {name: HYDRASTORE_CA_FILE, value: /etc/hydrastore-ca/ca.crt}
  {{- end }}
{{- end -}}

{{/* The volume "ca". It has only the CA certificate of the TLS Secret, or nothing. */}}
{{- define "hydrastore.caVolume" -}}
- name: ca
  {{- if and .Values.tls.secret .Values.tls.caEntry }}
  secret:
    secretName: {{ .Values.tls.secret | quote }}
    items: [{key: {{ .Values.tls.caEntry | quote }}, path: ca.crt}]
  {{- else }}
  emptyDir: {}
  {{- end }}
{{- end -}}

{{- define "hydrastore.backupKeyEnv" -}}
- name: HYDRASTORE_SESSION_KEY
  valueFrom: {secretKeyRef: {name: {{ .Values.backup.secret | quote }}, key: key}}
{{- end -}}

{{/* The declared accounts by setting and name, each with the field "secret", as YAML. */}}
{{- define "hydrastore.accounts" -}}
{{- $apiKeys := deepCopy .Values.apiKeys -}}
{{- with .Values.backup -}}
{{- if .enabled -}}
{{- $_ := set $apiKeys "hydrastore-backup" (dict "role" "backup" "secret" .secret "revoked_keys" .revokedKeys) -}}
{{- end -}}
{{- end -}}
{{- dict "applications" .Values.applications "api_keys" $apiKeys | toYaml -}}
{{- end -}}

{{/* The settings that the chart determines. They must not depend on replicas, or scaling would restart all pods. */}}
{{- define "hydrastore.ownSettings" -}}
node: {data_dir: /var/lib/hydrastore}
api:
  listen: ":8700"
  admin_listen: ":8704"
  drain_delay: {{ .Values.drainSeconds }}s
  {{- if .Values.tls.secret }}
  tls: {cert_file: /etc/hydrastore/tls/tls.crt, key_file: /etc/hydrastore/tls/tls.key}
  {{- end }}
peer:
  listen: ":8701"
  {{- if .Values.tls.peerSecret }}
  tls:
    ca_file: /etc/hydrastore/peer/ca.crt
    cert_file: /etc/hydrastore/peer/tls.crt
    key_file: /etc/hydrastore/peer/tls.key
  {{- end }}
gossip: {listen: ":8702", keys_file: /etc/hydrastore/gossip.keys}
cluster: {leave_on_shutdown: true}
encryption: {keys_file: /etc/hydrastore/encryption.keys}
{{- if include "hydrastore.servesRedis" . }}
protocols:
  redis: {listen: ":8703"}
  {{- if .Values.sentinel.enabled }}
  sentinel: {listen: ":26379", master_name: {{ .Values.sentinel.masterName | quote }}}
  {{- end }}
{{- end }}
{{- range $setting, $accounts := include "hydrastore.accounts" . | fromYaml }}
{{- if $accounts }}
{{ $setting }}:
  {{- range $name, $account := $accounts }}
  {{- $file := printf "/etc/hydrastore/%s/%s" $setting $name }}
  {{ $name | quote }}: {{ set (omit $account "secret") "keys_file" $file | toJson }}
  {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The nodes' configuration file. */}}
{{- define "hydrastore.config" -}}
{{- range $section, $names := dict "encryption" (list "keys" "passphrase" "previous_passphrases") "gossip" (list "keys") }}
{{- range $names }}
{{- if hasKey (get $.Values.config $section | default dict) . }}
{{- fail (printf "config.%s.%s would be stored in a ConfigMap: use keysSecret, passphraseSecret or extraEnv" $section .) }}
{{- end }}
{{- end }}
{{- end -}}
{{- mergeOverwrite (deepCopy .Values.config) (include "hydrastore.ownSettings" . | fromYaml) | toYaml -}}
{{- end -}}

{{/* "true" if the nodes serve the Redis port, or nothing. */}}
{{- define "hydrastore.servesRedis" -}}
{{ if or .Values.applications .Values.redis.alwaysOpen }}true{{ end }}
{{- end -}}

{{/* Rejects combinations of values that would be unsafe, or would not work. */}}
{{- define "hydrastore.validate" -}}
{{- if eq (empty .Values.tls.secret) (not .Values.tls.plaintext) }}
{{- fail "set either tls.secret, or tls.plaintext=true to let clients send passwords and keys unencrypted" }}
{{- end }}
{{- if and .Values.sentinel.enabled (not (include "hydrastore.servesRedis" .)) }}
{{- fail "sentinel.enabled needs the Redis port: declare applications, or set redis.alwaysOpen" }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled .Values.networkPolicy.enabled (not .Values.networkPolicy.admins) }}
{{- fail "serviceMonitor.enabled needs Prometheus in networkPolicy.admins, because the admin port serves /metrics" }}
{{- end }}
{{- end -}}

{{/* The ports of a Service for clients. */}}
{{- define "hydrastore.clientPorts" -}}
- {name: api, port: 8700, targetPort: api}
{{- if include "hydrastore.servesRedis" . }}
- {name: redis, port: 8703, targetPort: redis}
{{- end }}
{{- end -}}
