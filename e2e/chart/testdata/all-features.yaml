image: {pullSecrets: [registry]}
replicas: 5
memory: 1536Mi
persistence: {storageClass: fast}
adminSecret: admin
passphraseSecret: passphrase
networkPolicy:
  admins: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
tls: {secret: api-tls, peerSecret: peer-tls}
applications:
  shop:
    secret: shop-key
    revoked_keys: [wy1x8h8nf5yqh7yjz5w81y2z2m]
    framework: express
    session_patterns: ["myapp:{id}"]
    max_memory: 128MiB
    scripts: false
  forum: {secret: forum-key, realm: customers, policy: forum}
apiKeys:
  dashboard: {secret: dashboard-key, role: readonly}
sentinel: {enabled: true, masterName: mymaster}
backup: {enabled: true}
service: {type: LoadBalancer, annotations: {example.com/internal: "true"}}
config:
  api: {console: true, max_connections: 1000000, listen: "127.0.0.1:1"}
  policies: {forum: {preset: application}}
nodeSelector: {disk: ssd}
tolerations: [{key: dedicated, operator: Exists}]
podAnnotations: {example.com/team: identity}
priorityClassName: critical
extraEnv: [{name: GOGC, value: "100"}]
extraVolumes: [{name: pages, configMap: {name: pages}}]
extraVolumeMounts: [{name: pages, mountPath: /pages}]
