# docs/guide/kubernetes.md has examples. The chart creates no Secret and no ServiceAccount; values name existing ones.

# single: one node with a volume. cluster: several nodes on bucket.url, without volumes.
mode: single

image:
  # Build the repository's Dockerfile, and push it to a registry of yours.
  repository: ottla
  # Empty for the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# For the mode single.
volume:
  size: 20Gi
  # Empty for the default class.
  storageClass: ""

# For the mode cluster.
cluster:
  replicas: 3
  # Raise it by one with each change of config, tls.enabled, tls.clientAuth, sasl, acls or external.enabled.
  settingsVersion: 0
  # How many nodes a drain may stop at once.
  maxUnavailable: 1

# The log of a cluster. With the mode single, the archive of the volume.
bucket:
  # s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX
  url: ""
  # Empty for the cloud's own service.
  endpoint: ""
  # For s3://.
  region: ""
  # For az://: the storage account.
  account: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, with GOOGLE_SERVICE_ACCOUNT_KEY, or with
  # AZURE_STORAGE_ACCOUNT_KEY. Leave it empty if serviceAccountName has a role.
  credentialsSecret: ""

# For the mode cluster: a fast store for the newest part of the log. docs/guide/wal.md says how to add or remove it later.
wal:
  # postgres://USER@HOST:PORT/DATABASE?sslmode=verify-full without a password, or s3://BUCKET/PREFIX.
  # Without a synchronous standby, PostgreSQL also needs the parameter ottla_replication.
  url: ""
  # For s3://. That store gets the credentials of the bucket.
  endpoint: ""
  # A Secret with the password for PostgreSQL, and its key.
  passwordSecret: ""
  passwordKey: password
  # Instead of passwordKey: a key of that Secret with lines HOST:PORT:DATABASE:USER:PASSWORD. It is mounted as a file,
  # so a new password needs no restart.
  passfileKey: ""
  # A Secret whose key ca.crt signs the certificate of PostgreSQL. The chart adds it to the URL as sslrootcert.
  caSecret: ""

# Broker keys, such as num.partitions: 3. They go into a ConfigMap; give secrets with extraEnv.
config: {}

# Topics, users, ACLs, quotas, schemas and outboxes that each pod applies as it starts, as in a file for `ottla apply`.
# Give passwords with password_env and extraEnv.
apply: {}

tls:
  enabled: false
  # A Secret of the type kubernetes.io/tls. A renewed certificate needs a restart of the pods, unless keystoreKey is set.
  secret: ""
  # A key of that Secret with the private key and the certificates in one PEM file, such as cert-manager's
  # tls-combined.pem. The broker reads it again when it changes.
  keystoreKey: ""
  # none, requested or required: whether clients present a certificate.
  clientAuth: none
  # The key of that Secret with the certificates that sign those of clients.
  truststoreKey: ca.crt

sasl:
  enabled: false
  mechanisms: [SCRAM-SHA-512]
  # Users of SCRAM-SHA-512 that exist before the first client connects.
  firstUsers:
    # A Secret with a key for each name, whose value is the password.
    secret: ""
    names: []
  # A Secret whose key users.txt is a file of users for PLAIN.
  plainUsersSecret: ""

acls:
  enabled: false
  # Such as User:admin.
  superUsers: []

# A second listener and a Service for each pod, for clients outside Kubernetes.
external:
  enabled: false
  # The name under which clients reach a pod's Service, such as $(POD_NAME).kafka.example.
  advertisedHost: ""
  port: 9094
  serviceType: LoadBalancer
  # In a value, $(POD_NAME) is replaced too.
  annotations: {}
  # Without SASL or required client certificates, the chart refuses this listener unless this is true.
  allowAnonymous: false

console:
  enabled: true
  # False keeps it on the pod's loopback address, where kubectl port-forward reaches it.
  expose: false

# The schema registry on port 8081 of the Service. With sasl.enabled, its logins need tls.enabled.
registry:
  enabled: true

metrics:
  # The metrics name every topic and group. With SASL, ACLs or client certificates, they need a login unless this is true.
  public: false

# It needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The broker sizes its buffers and its state by the memory limit: at least 128Mi, in a cluster 256Mi.
resources:
  requests:
    cpu: 250m
    memory: 1Gi
  limits:
    memory: 1Gi

# How long a node with a volume may take to recover its log.
startTimeoutSeconds: 1800

# "[::]" for pods with IPv6.
bindAddress: 0.0.0.0
clusterDomain: cluster.local
serviceAccountName: ""

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

extraEnv: []
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
# Empty to spread the nodes of a cluster over machines and zones, where that is possible.
affinity: {}
priorityClassName: ""
