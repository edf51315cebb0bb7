FROM rust:1.95-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends musl-tools python3 \
    && rustup target add "$(uname -m)-unknown-linux-musl"
WORKDIR /ottla-source
COPY . .
# The other two folders are where compose files of Apache Kafka put KAFKA_LOG_DIRS.
RUN packaging/static && mkdir /image && cd /image && mkdir -p var/lib/ottla var/lib/kafka/data tmp

FROM scratch
COPY --from=build --chown=1000:1000 /image /
COPY --from=build /ottla-source/target/dist /opt/ottla
# For a bucket behind TLS.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
USER 1000:1000
WORKDIR /var/lib/ottla
VOLUME /var/lib/ottla
ENV PATH=/opt/ottla OTTLA_LISTEN=0.0.0.0:9092
EXPOSE 9092 9080
HEALTHCHECK --interval=2s CMD ["ottla", "health"]
ENTRYPOINT ["ottla"]
CMD ["serve"]
