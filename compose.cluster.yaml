# Three nodes, a bucket, and PostgreSQL with a synchronous standby: docker compose -f compose.cluster.yaml up --wait
# Programs on this machine connect to localhost:9092, other containers to node1:19092.
# It is an example: the passwords are public, and nothing promotes the standby.
name: ottla-cluster

x-node: &node
  build: .
  restart: on-failure:3
  stop_grace_period: 60s
  depends_on:
    bucket: {condition: service_started}
    standby: {condition: service_healthy}

x-settings: &settings
  OTTLA_BUCKET: s3://events/shop
  OTTLA_BUCKET_ENDPOINT: http://bucket:7070
  AWS_ACCESS_KEY_ID: ottla
  AWS_SECRET_ACCESS_KEY: ottla-secret
  OTTLA_WAL: postgres://ottla@primary:5432,standby:5432/ottla?sslmode=disable
  PGPASSWORD: ottla-secret
  OTTLA_LISTEN_INTERNAL: :9093
  OTTLA_HTTP: 0.0.0.0:9080
  # The nodes reach each other at the advertised host of the first listener.
  KAFKA_LISTENERS: INTERNAL://:19092,HOST://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT

x-postgres: &postgres
  image: postgres:17
  healthcheck:
    test: [CMD, pg_isready, --host=127.0.0.1, --username=postgres]
    interval: 1s
    retries: 120

services:
  node1:
    <<: *node
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9080:9080", "127.0.0.1:8081:8081"]
    environment:
      <<: *settings
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://node1:19092,HOST://localhost:9092
  node2:
    <<: *node
    ports: ["127.0.0.1:9192:9092"]
    environment:
      <<: *settings
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://node2:19092,HOST://localhost:9192
  node3:
    <<: *node
    ports: ["127.0.0.1:9292:9092"]
    environment:
      <<: *settings
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://node3:19092,HOST://localhost:9292

  bucket:
    image: versity/versitygw:v1.8.0
    command: [--quiet, --keep-alive, --access, ottla, --secret, ottla-secret, --port, ":7070", posix, /data]
    # Each folder in /data is a bucket.
    volumes: ["bucket:/data/events"]

  primary:
    <<: *postgres
    environment:
      POSTGRES_PASSWORD: postgres-secret
    configs:
      - {source: prepare-primary, target: /docker-entrypoint-initdb.d/prepare.sh}
    volumes: ["primary:/var/lib/postgresql/data"]

  standby:
    <<: *postgres
    user: postgres
    depends_on:
      primary: {condition: service_healthy}
    environment:
      PGPASSWORD: postgres-secret
    command:
      - sh
      - -ec
      - |
        [ -s "$$PGDATA/PG_VERSION" ] || pg_basebackup --pgdata="$$PGDATA" --checkpoint=fast --slot=standby \
            --write-recovery-conf --dbname='host=primary user=postgres application_name=standby'
        chmod 700 "$$PGDATA"
        exec postgres
    volumes: ["standby:/var/lib/postgresql/data"]

configs:
  prepare-primary:
    content: |
      echo 'host replication postgres all scram-sha-256' >>"$$PGDATA/pg_hba.conf"
      psql --username=postgres --set=ON_ERROR_STOP=1 <<'SQL'
      CREATE ROLE ottla LOGIN PASSWORD 'ottla-secret';
      CREATE DATABASE ottla OWNER ottla;
      SELECT pg_create_physical_replication_slot('standby');
      ALTER SYSTEM SET synchronous_standby_names = 'standby';
      SQL

volumes:
  bucket:
  primary:
  standby:
