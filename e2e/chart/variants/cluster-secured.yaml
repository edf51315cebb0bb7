mode: cluster
bucket:
  url: s3://events/cluster-secured
  endpoint: http://store.example:9000
  region: us-east-1
  credentialsSecret: ottla-bucket
tls:
  enabled: true
  secret: ottla-tls
sasl:
  enabled: true
  firstUsers:
    secret: ottla-users
    names: [admin, alice]
acls:
  enabled: true
  superUsers: ["User:admin"]
external:
  enabled: true
  advertisedHost: $(POD_NAME).kafka.example
  annotations:
    external-dns.alpha.kubernetes.io/hostname: $(POD_NAME).kafka.example
metrics:
  public: true
serviceMonitor:
  enabled: true
config:
  num.partitions: 6
