# docs/kubernetes.md explains these values, and values.schema.json checks them.

# single, group or cluster. It cannot be changed after the installation.
mode: cluster

cluster:
  shards: 3
  copies: 2             # of each shard, including its master
  spares: 0             # further pods, which replace a copy that stays away
  synchronous: true     # acknowledge a write only when the replicas have it
  force: false          # scale even if a shard is left in fewer zones, or stops for a while

group:
  nodes: 3
  witnesses: 0          # this many of the nodes hold no data

image:
  repository: cairn
  tag: ""               # the default is the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []       # names of Secrets

# Further directives, each with the rest of its line, as in `maxdata: 10gb`. A list gives one line for each item.
config: {}

auth:
  enabled: true         # false lets clients in without a password
  password: ""          # of the default user; without it, the chart generates one
  existingSecret: ""    # has the keys password, operator-password, metrics-token, and optionally cluster-secret
  usersSecret: ""       # has the key users.acl, with further users
  openBus: false        # true turns the cluster secret off, which a downgrade to 0.8 needs

tls:
  existingSecret: ""    # has the keys tls.crt, tls.key and ca.crt; naming it turns TLS on
  authClients: false    # clients need a certificate too

zones:
  label: ""             # the node label that names a zone; by default it is chosen at the installation
  required: false       # true leaves a pod pending if it would make the spread uneven
  clusterRole: true     # false if an administrator lets the service account read nodes

persistence:
  size: 20Gi
  storageClass: ""

# A server uses half of the memory limit for its caches, unless config.maxmemory is set.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

backup:
  repository: ""        # s3://BUCKET/FOLDER, or a folder in existingClaim; naming it turns backups on
  existingClaim: ""
  envSecret: ""         # has variables such as AWS_ACCESS_KEY_ID and AWS_REGION
  keySecret: ""         # has the key backup.key, which encrypts the repository
  schedule: "5 * * * *"
  verifySchedule: "30 3 * * *"
  keep: {last: 1, hourly: 24, daily: 7, weekly: 13, monthly: 0, yearly: 0}
  archive: false        # also archive the log, for point-in-time recovery

# Fills a new installation from a backup. It has no effect once the installation is complete.
restore:
  repository: ""
  existingClaim: ""
  envSecret: ""
  keySecret: ""
  name: latest
  until: ""             # a time, or "latest" for all of the archived log
  owner: ""

jobs:
  timeoutSeconds: 1800  # a Job that changes the nodes fails after this long without progress
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}
  scratchSize: ""       # gives each Job that reads a backup a temporary volume of this size, instead of the machine's disk

networkPolicy:
  enabled: true
  clients:              # who may reach the ports for clients
    - podSelector: {}
  monitoring:           # who may reach the HTTP port, which also requires the token
    - namespaceSelector: {}

monitoring:
  podMonitor: false     # these two need the Prometheus Operator
  rules: false
  labels: {}            # by which your Prometheus selects them
  dashboards: false     # a ConfigMap for Grafana's sidecar
  dashboardLabels: {grafana_dashboard: "1"}

service:
  type: ClusterIP
  annotations: {}

serviceAccount:
  annotations: {}

clusterDomain: cluster.local
fullnameOverride: ""
minReadySeconds: 10
terminationGracePeriodSeconds: 120
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}            # replaces the preference for different zones and machines
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
