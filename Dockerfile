# An image of one node: docker build -t cairn:0.9.0 . (or with the address of a git repository in place of the dot)
#
#     docker run -p 6379:6379 -v cairn:/data cairn:0.9.0              directives may follow: --appendfsync always
#     docker run -v ./node.conf:/etc/cairn/node.conf cairn:0.9.0 /etc/cairn/node.conf
#     docker run --rm -it cairn:0.9.0 redis-cli -h ...
#
# Clusters: tools/deploy/compose, and docs/kubernetes.md.
FROM debian:bookworm-slim AS build
COPY tools/build-packages /
RUN apt-get update && xargs apt-get install -y --no-install-recommends ca-certificates dpkg-dev file </build-packages
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY tools/install-toolchain /src/tools/
RUN /src/tools/install-toolchain /usr/local
COPY tools/build-rocksdb /src/tools/
COPY engine/store/training.c /src/engine/store/
RUN /src/tools/build-rocksdb
COPY . /src
RUN /src/tools/build-deb

FROM debian:bookworm-slim
COPY --from=build /src/build/deb/cairn-server_*.deb /package/
# A fixed number, so that volumes can be prepared for it.
RUN groupadd --system --gid 999 cairn && useradd --system --uid 999 --gid 999 --home /var/lib/cairn cairn \
    && apt-get update && apt-get install -y --no-install-recommends /package/*.deb redis-tools ca-certificates \
    && rm -rf /package /var/lib/apt/lists/* && install -d -o cairn -g cairn /data
COPY tools/deploy/container-entry tools/deploy/create-cluster /usr/local/bin/
USER 999:999
WORKDIR /data
VOLUME /data
EXPOSE 6379 16379
# Time for the last changes to reach the disk: docker stop -t 60.
STOPSIGNAL SIGTERM
HEALTHCHECK --start-period=30s CMD redis-cli -p "${CAIRN_PORT:-6379}" PING | grep -Eq 'PONG|NOAUTH|LOADING'
ENTRYPOINT ["container-entry"]
CMD ["cairn-server"]
