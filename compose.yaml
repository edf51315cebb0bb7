# Other containers connect to ottla:19092, programs on this machine to localhost:9092.
# The schema registry is at http://ottla:8081 and http://localhost:8081.
services:
  ottla:
    build:
      context: .
      args: [OTTLA_BUILD_COMMIT]
    image: ottla
    pull_policy: build
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9080:9080
      - 127.0.0.1:8081:8081
    environment:
      KAFKA_LISTENERS: HOST://:9092,INTERNAL://:19092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,INTERNAL://ottla:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT
      OTTLA_HTTP: 0.0.0.0:9080
    volumes:
      - data:/var/lib/ottla

volumes:
  data:
