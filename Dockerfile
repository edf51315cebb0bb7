FROM rust:1.100-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends musl-tools python3 \
    && rustup target add "$(uname -m)-unknown-linux-musl"
WORKDIR /ottla-source
COPY . .
# The build context has no .git, so pass `--build-arg OTTLA_BUILD_COMMIT=$(git rev-parse --short=8 HEAD)`.
ARG OTTLA_BUILD_COMMIT
# The other folders are where Kafka's images keep their data. A new volume gets the owner of the folder that it covers.
# Group 0 may write to them, because `docker run --user` and OpenShift give every user that group.
RUN packaging/static && mkdir /image && cd /image && mkdir -p -m 775 var/lib/ottla var/lib/kafka/data bitnami/kafka/data \
    tmp tmp/kafka-logs tmp/kraft-combined-logs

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
# If no data directory is set, the broker takes the one of these that is on a volume.
ENV OTTLA_DATA_IF_MOUNTED=/var/lib/kafka/data:/bitnami/kafka/data:/tmp/kafka-logs:/tmp/kraft-combined-logs
# A failure does not count during the start period, which the first success ends.
HEALTHCHECK --interval=2s --start-period=30m CMD ["ottla", "health"]
ENTRYPOINT ["ottla"]
CMD ["serve"]
