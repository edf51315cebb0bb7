tls:
  enabled: true
  secret: ottla-tls
sasl:
  enabled: true
  mechanisms: [SCRAM-SHA-512, PLAIN]
  firstUsers:
    secret: ottla-users
    names: [admin, alice]
  plainUsersSecret: ottla-plain
acls:
  enabled: true
  superUsers: ["User:admin", "User:carol"]
config:
  log.retention.ms: 2592000000
  log.cleaner.min.cleanable.ratio: 0.25
