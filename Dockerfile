# `docker build .` compiles Ottla, and `--target testcontainers` makes the image for Testcontainers' Kafka modules.
# To use a binary that was built outside, run packaging/image-files, and add `--build-context files=target/image`.
FROM rust:1.100-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends musl-tools python3 bash-static busybox-static
WORKDIR /ottla-source
COPY . .
# The build context has no .git, so pass `--build-arg OTTLA_BUILD_COMMIT=$(git rev-parse --short=8 HEAD)`.
ARG OTTLA_BUILD_COMMIT
RUN packaging/static && packaging/image-files

FROM scratch AS files
COPY --from=build /ottla-source/target/image /

FROM scratch AS base
COPY --from=files --chown=1000:0 /writable /
COPY --from=files /program /
USER 1000:1000
WORKDIR /var/lib/ottla
ENV PATH=/opt/ottla:/bin OTTLA_LISTEN=0.0.0.0:9092 OTTLA_REGISTRY_IF_FREE=0.0.0.0:8081

# The modules start a shell, and edit and run the scripts of Kafka's images. A health check would only delay them,
# and under Podman 4.3 the module for Node.js waits for every exposed port to be published.
FROM base AS testcontainers
COPY --from=files /shell /
COPY --from=files --chown=1000:0 /scripts /
# The first process is a module's shell, which ignores SIGTERM, and the data is in memory.
STOPSIGNAL SIGKILL
CMD ["/etc/kafka/docker/run"]

FROM base
EXPOSE 9092 9080 8081
VOLUME /var/lib/ottla
# If no data directory is set, the broker takes the one of these that is on a volume.
ENV OTTLA_DATA_IF_MOUNTED=/var/lib/kafka/data:/bitnami/kafka/data:/tmp/kafka-logs:/tmp/kraft-combined-logs
# A failure does not count during the start period, which the first success ends.
HEALTHCHECK --interval=2s --start-period=30m --start-interval=200ms CMD ["ottla", "health"]
ENTRYPOINT ["ottla"]
CMD ["serve"]
