# The program with all transports, and curl for health checks. No container engine has run this file.
#   docker build --build-arg DHLRS_COMMIT="$(git rev-parse HEAD)" -t dhlrs:0.2.0 .

FROM rust:1.100-bookworm AS build
ARG DHLRS_COMMIT
WORKDIR /src
COPY . .
# xtask lists the files with Git.
RUN git init --quiet \
    && cargo xtask dist \
    && mkdir /out \
    && tar -C /out --strip-components=1 -xzf target/packages/dhlrs-*.tar.gz

FROM debian:bookworm-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl libssl3 tini \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 10001 dhlrs \
    && useradd --uid 10001 --gid 10001 --create-home dhlrs \
    && install -d -o dhlrs -g dhlrs /data
COPY --from=build /out/dhlrs /usr/local/bin/
COPY --from=build /out/LICENSE-* /usr/share/doc/dhlrs/
USER 10001:10001
WORKDIR /data
VOLUME /data
# Process 1 must reap the orphans of the programs that rules call. tini does so, and passes signals on to the node.
ENTRYPOINT ["tini", "--"]
# This command listens only on loopback, because any other address needs tokens. See docs/guides/containers.md.
CMD ["dhlrs", "serve", "--data", "/data"]
