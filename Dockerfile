FROM rust:1.95-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends musl-tools python3 \
    && rustup target add "$(uname -m)-unknown-linux-musl"
WORKDIR /ottla-source
COPY . .
# The build context has no .git, so pass `--build-arg OTTLA_BUILD_COMMIT=$(git rev-parse --short=8 HEAD)`.
ARG OTTLA_BUILD_COMMIT
# The other two folders are where compose files of Apache Kafka put KAFKA_LOG_DIRS.
# Group 0 may write to them, because `docker run --user` and OpenShift give every user that group.
RUN packaging/static && mkdir /image && cd /image && mkdir -p -m 775 var/lib/ottla var/lib/kafka/data tmp

FROM scratch
COPY --from=build --chown=1000:0 /image /
COPY --from=build /ottla-source/target/dist /opt/ottla
# For a bucket behind TLS.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
USER 1000:1000
WORKDIR /var/lib/ottla
VOLUME /var/lib/ottla
ENV PATH=/opt/ottla OTTLA_LISTEN=0.0.0.0:9092 OTTLA_REGISTRY_IF_FREE=0.0.0.0:8081
EXPOSE 9092 9080 8081
# A failure does not count during the start period, which the first success ends.
HEALTHCHECK --interval=2s --start-period=30m CMD ["ottla", "health"]
ENTRYPOINT ["ottla"]
CMD ["serve"]
