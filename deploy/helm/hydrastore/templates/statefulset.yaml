{{- include "hydrastore.validate" . }}
{{- $name := include "hydrastore.name" . }}
{{- $scheme := include "hydrastore.scheme" . | upper }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 }}
{{- if and (eq (int .Values.replicas) 1) (gt (int $running) 1) }}
{{- fail "a cluster cannot shrink to one node, which would have no quorum: restore a backup into a new release" }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "hydrastore.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-peers
  podManagementPolicy: Parallel # no pod is ready without a quorum
  selector:
    matchLabels: {{- include "hydrastore.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "hydrastore.selector" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "hydrastore.config" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "hydrastore.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds 25 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      topologySpreadConstraints:
        {{- $spread := .Values.spread }}
        {{- range $key, $action := dict "topology.kubernetes.io/zone" $spread.zones "kubernetes.io/hostname" $spread.nodes }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $action }}
          nodeTaintsPolicy: Ignore # a pod waits for a drained node instead of moving beside another voter
          labelSelector:
            matchLabels: {{- include "hydrastore.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: hydrastore
          {{- include "hydrastore.container" . | nindent 10 }}
          args: [server]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: HYDRASTORE_CONFIG, value: /etc/hydrastore/hydrastore.yaml}
            - {name: HYDRASTORE_SOCKET, value: /var/lib/hydrastore/operator.sock}
            - {name: HYDRASTORE_NODE_NAME, value: "$(POD_NAME)"}
            - {name: HYDRASTORE_PEER_ADVERTISE, value: "$(POD_NAME).{{ include "hydrastore.peersHost" . }}:8701"}
            # Gossip resolves a name only once, when a DNS cache may still have the pod's previous address. The brackets
            # are valid for IPv4 and IPv6.
            - {name: HYDRASTORE_GOSSIP_ADVERTISE, value: "[$(POD_IP)]:8702"}
            - {name: HYDRASTORE_CLUSTER_JOIN, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: join}}}
            - name: HYDRASTORE_CLUSTER_BOOTSTRAP_EXPECT
              valueFrom: {configMapKeyRef: {name: {{ $name }}, key: bootstrap_expect}}
            - {name: HYDRASTORE_LIMITS_MEMORY, value: {{ .Values.memory }}B}
            {{- if .Values.adminSecret }}
            - {name: HYDRASTORE_ADMIN_PASSWORD_FILE, value: /etc/hydrastore/admin-password}
            {{- end }}
            {{- with .Values.passphraseSecret }}
            - name: HYDRASTORE_ENCRYPTION_PASSPHRASE
              valueFrom: {secretKeyRef: {name: {{ . | quote }}, key: passphrase}}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: api, containerPort: 8700}
            - {name: peer, containerPort: 8701}
            - {name: gossip-tcp, containerPort: 8702}
            - {name: gossip-udp, containerPort: 8702, protocol: UDP}
            - {name: admin, containerPort: 8704}
            {{- if include "hydrastore.servesRedis" . }}
            - {name: redis, containerPort: 8703}
            {{- end }}
            {{- if .Values.sentinel.enabled }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          resources:
            requests: {cpu: {{ .Values.cpu | quote }}, memory: {{ .Values.memory }}}
            limits: {memory: {{ .Values.memory }}}
          startupProbe: # allows ten minutes to load or re-encrypt the data
            httpGet: {path: /livez, port: api, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe: # not /readyz: a restart does not bring back a quorum
            httpGet: {path: /livez, port: api, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: api, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          volumeMounts:
            - {name: data, mountPath: /var/lib/hydrastore}
            - {name: config, mountPath: /etc/hydrastore, readOnly: true}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap:
                  name: {{ $name }}
                  items: [{key: hydrastore.yaml, path: hydrastore.yaml}]
              - secret:
                  name: {{ .Values.keysSecret | quote }}
                  items: [{key: gossip.keys, path: gossip.keys}, {key: encryption.keys, path: encryption.keys}]
              {{- with .Values.adminSecret }}
              - secret:
                  name: {{ . | quote }}
                  items: [{key: password, path: admin-password}]
              {{- end }}
              {{- with .Values.tls.secret }}
              - secret:
                  name: {{ . | quote }}
                  items: [{key: tls.crt, path: tls/tls.crt}, {key: tls.key, path: tls/tls.key}]
              {{- end }}
              {{- with .Values.tls.peerSecret }}
              - secret:
                  name: {{ . | quote }}
                  items:
                    - {key: ca.crt, path: peer/ca.crt}
                    - {key: tls.crt, path: peer/tls.crt}
                    - {key: tls.key, path: peer/tls.key}
              {{- end }}
              {{- range $setting, $accounts := include "hydrastore.accounts" . | fromYaml }}
              {{- range $accountName, $account := $accounts }}
              - secret:
                  name: {{ $account.secret | quote }}
                  items: [{key: key, path: {{ $setting }}/{{ $accountName }}}]
              {{- end }}
              {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not .Values.persistence.enabled }}
        - {name: data, emptyDir: {}}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
  {{- end }}
