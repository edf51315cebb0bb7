mode: cluster
cluster:
  replicas: 2
bucket:
  url: s3://events/cluster-wal
  endpoint: http://store.example:9000
  region: us-east-1
  credentialsSecret: ottla-bucket
wal:
  url: postgres://ottla@localhost:5432/postgres?sslmode=verify-full&ottla_replication=none
  passwordSecret: ottla-wal
  passfileKey: pgpass
  caSecret: ottla-tls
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
