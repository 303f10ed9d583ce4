# docs/kubernetes.md in Hydrastore's repository explains how to install and operate this chart.

image:
  # Required. No image is published: build one with `make image` and push it to your registry.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets with registry credentials.
  pullSecrets: []

# 1, 3, 5 or 7 nodes. A cluster of three or more cannot shrink to one.
replicas: 3

# Memory request and limit of each node. The cluster's data budget and the applications' quotas derive from it:
# 1Gi leaves 630 MiB for applications, 4Gi leaves 3,150 MiB. persistence.size must be large enough for that.
memory: 1Gi
# CPU request of each node. There is no limit, because throttling delays Raft heartbeats.
cpu: 250m

persistence:
  # false uses emptyDir: a replaced pod copies the data from the others, and losing a majority of the pods at once
  # loses the cluster.
  enabled: true
  # The data budget is at most an eighth of this. Provide eight times `memory`.
  size: 8Gi
  # Default: the cluster's default class.
  storageClass: ""

# An existing Secret with the entries gossip.keys and encryption.keys.
keysSecret: hydrastore-keys

# An existing Secret whose entry "password" becomes the password of the first admin. Default: no admin; `kubectl exec`
# needs none.
adminSecret: ""

# An existing Secret whose entry "passphrase" becomes encryption.passphrase. Second factors and sealed attributes need
# it.
passphraseSecret: ""

tls:
  # An existing Secret with tls.crt and tls.key for the API, admin, Redis and Sentinel ports. Required, unless plaintext
  # is true.
  secret: ""
  # true lets clients send passwords and keys unencrypted. Set it only if a service mesh encrypts them, or for a trial.
  plaintext: false
  # The entry of that Secret that the backup job and `helm test` trust. "" uses the image's public CAs.
  caEntry: ca.crt
  # An existing Secret with ca.crt, tls.crt and tls.key with which the nodes authenticate each other. Default: they use
  # the gossip key. Traffic between nodes is always encrypted.
  peerSecret: ""

# Which pods may connect to the nodes, as the "from" of a NetworkPolicy. An empty list admits none. The nodes, the
# backup job and the test are always admitted. The cluster's network plugin must enforce network policies.
networkPolicy:
  enabled: true
  # To the API, Redis and Sentinel ports. Default: the pods of this namespace. Add your ingress controller.
  clients: [{podSelector: {}}]
  # To the admin port: the console, /metrics, and requests that need the role readonly, helpdesk, backup or admin.
  admins: []

redis:
  # Opens the Redis port even if no application is declared below, for those that `hydrastore app add` creates.
  alwaysOpen: false

# Applications on the Redis port, by name. "secret" names an existing Secret whose entry "key" holds the key. The other
# fields are those of docs/declared-accounts.md.
#   shop: {secret: shop-key, framework: express, max_memory: 128MiB}
applications: {}

# Keys for the REST API, by account name, in the same form.
#   dashboard: {secret: dashboard-key, role: readonly}
apiKeys: {}

sentinel:
  # Serves Sentinel discovery on port 26379 of each pod. With TLS, the certificate must contain the pods' names.
  enabled: false
  masterName: hydrastore

backup:
  enabled: false
  schedule: "17 * * * *"
  # Number of backups to keep.
  keep: 48
  # An existing PersistentVolumeClaim for the backups.
  claim: hydrastore-backups
  # An existing Secret whose entry "key" holds the job's API key. Its account, hydrastore-backup, has the role backup.
  secret: hydrastore-backup-key
  # Session IDs of earlier keys.
  revokedKeys: []

serviceMonitor:
  # Requires the Prometheus operator, and its Prometheus in networkPolicy.admins.
  enabled: false
  interval: 15s
  labels: {}

service:
  # NodePort and LoadBalancer add a second Service, NAME-external, which lacks the admin port.
  type: ClusterIP
  annotations: {}

# What the scheduler does if it cannot spread the pods evenly: DoNotSchedule or ScheduleAnyway. DoNotSchedule for zones
# requires the label topology.kubernetes.io/zone on all Kubernetes nodes.
spread:
  zones: ScheduleAnyway
  nodes: DoNotSchedule

# Further settings of docs/configuration.md. The chart overrides addresses, key files and cluster membership.
config:
  # The history of users and sessions is read from this file, which is on the node's volume.
  audit:
    file: /var/lib/hydrastore/audit.log
    max_size: 512MiB

# Seconds for which a stopping node keeps serving, so that Kubernetes can remove it from the Service.
drainSeconds: 5

clusterDomain: cluster.local

# These apply to the nodes, the backup job and the test.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
nodeSelector: {}
tolerations: []

# These apply to the nodes only.
podAnnotations: {}
priorityClassName: ""
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
