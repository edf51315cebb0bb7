mode: cluster
cluster:
  replicas: 2
bucket:
  url: s3://events/cluster
  endpoint: http://store.example:9000
  region: us-east-1
  credentialsSecret: ottla-bucket
console:
  expose: true
resources:
  limits:
    memory: 2Gi
apply:
  topics:
    - name: declared
      partitions: 2
      config:
        retention.ms: 604800000
