# All values of the chart. docs/operations/kubernetes.md is the guide.
# As a subchart, Holdfast takes the same values under its name or alias, and accepts `enabled` for a dependency's condition.

nameOverride: ""
fullnameOverride: ""

image:
  repository: holdfast
  tag: "" # The default is the chart's appVersion.
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Values of the node label `zoneLabel`. Each zone gets one StatefulSet, and each pod the place ZONE/ZONE/POD.
# Choose before the first install. Later, only append, and only to three or more zones with three members, or five with five.
zones: []
zoneLabel: topology.kubernetes.io/zone
# Pods in each zone, or in total without zones. The default is 3 without zones, and else 1. The guide says how to change it.
replicas: null
# How many pods keep the metadata: 3 or 5, taken from the zones in turn. It cannot change later.
members: 3
# Erasure profile K+M of the first pool. The default fits the number of zones, pods and disks. Later, use `holdfast pool set`.
erasureProfile: ""

# Kubernetes does not let an upgrade change these: resize the claims, or add pods. An empty storageClass means the default class.
persistence:
  # Use SSDs.
  metadata:
    size: 10Gi
    storageClass: ""
  disks:
    count: 2
    size: 100Gi
    storageClass: ""
  # A volume for the search index and previews, such as 20Gi. Without a size, they share the metadata volume.
  cache:
    size: ""
    storageClass: ""

# A Secret with the keys `access-key`, `secret-key` and `cluster-secret`. Without it, the chart generates one.
existingSecret: ""

# Further configuration keys, such as `gc_grace: 2h`, `search_engine: opensearch` or `trusted_proxies: [10.0.0.0/8]`.
# `public_url` defaults to the Ingress's S3 host.
config: {}
log:
  level: info
  format: json # or text

# Wraps the encryption keys with Vault or OpenBao, using the Kubernetes login. Other vault_ keys go into `config`.
vault:
  address: ""
  role: holdfast
  # The audience of the pods' tokens, if the role requires one.
  audience: ""
  # A Secret whose key `ca.crt` holds Vault's CA.
  caSecret: ""
# An existing service account for the pods. Bind Vault's role to it.
serviceAccountName: ""

# Applied when a pod starts. Removing an entry deletes nothing.
state:
  policies: [] # name, and document with the policy as YAML
  users: [] # name, displayName, administrator, disabled, quota, policies, passwordFrom: {name, key}
  keys: [] # accessKey, user, secretFrom: {name, key}
  buckets: [] # name, owner, versioning, objectLock, policy

clusterDomain: cluster.local
# Use "[::]" if pods have IPv6 addresses.
listenAddress: 0.0.0.0

service:
  type: ClusterIP
  # ClientIP keeps each client on one gateway, which spares hf reconnections. S3 clients then spread their load less.
  sessionAffinity: None
  annotations: {}

sync:
  # HOST:PORT of the sync port as clients reach it. The default is the web app's host with port 9002.
  publicAddress: ""
  # Moves the sync port from the main Service to a Service of its own, NAME-sync. The main Service then has only TCP ports.
  service:
    enabled: false
    type: LoadBalancer
    port: 9002
    # ClientIP is better here, but some load balancers refuse it.
    sessionAffinity: None
    # Adds UDP for QUIC. Some load balancers refuse a Service with both TCP and UDP.
    udp: false
    annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  s3Host: ""
  # hf can sync through this host if the controller passes on WebSocket connections to /-/sync.
  webHost: ""
  # A TLS Secret that covers both hosts.
  tlsSecret: ""

# These two need the Prometheus Operator.
serviceMonitor: # Its job is holdfast/NAMESPACE/NAME.
  enabled: false
  interval: 30s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
  # Where you publish docs/operations/runbook.md.
  runbookUrl: ""

podDisruptionBudget:
  enabled: true
  # Pods that a node drain may evict at a time. It does not hold back an upgrade.
  maxUnavailable: 1

# RollingUpdate or OnDelete. The default is OnDelete with several zones, because their StatefulSets would roll at the same time.
updateStrategy: ""
minReadySeconds: 15
terminationGracePeriodSeconds: 60
# How long a stopping pod still accepts connections. The default is a quarter of the grace period, and at most 15.
# Running requests then get 20 seconds, and the access logs another 20.
shutdownDelaySeconds: null

# One pod per node: required, preferred or none. Holdfast takes each pod for a separate machine.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# Holdfast sizes its caches and buffers by the memory limit.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# With the URL of a backup, only the first pod runs, as a standby of the site that writes the backup.
standby:
  url: ""
  # Has recovery.key, and the AWS_ variables for the backup's store.
  secret: holdfast-restore
  # The name under which the main site shows the standby's lag.
  report: ""

extraEnv: []
extraVolumes: []
extraVolumeMounts: []
