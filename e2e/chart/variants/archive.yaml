bucket:
  url: s3://events/archive
  endpoint: http://store.example:9000
  region: us-east-1
  credentialsSecret: ottla-bucket
tls:
  enabled: true
  secret: ottla-tls
  keystoreKey: tls-combined.pem
  clientAuth: required
console:
  enabled: false
registry:
  enabled: false
