# The program with all transports, and curl for health checks. This file has not been run.
#   docker build --build-arg DHLRS_COMMIT="$(git rev-parse HEAD)" -t dhlrs .

FROM rust:1.95-bookworm AS build
ARG DHLRS_COMMIT
WORKDIR /src
COPY . .
RUN cargo install --locked --path crates/dhlrs-cli --features nats,redis,kafka-tls,meshlog --root /out

FROM debian:bookworm-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl libssl3 \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 10001 --user-group --create-home dhlrs \
    && install -d -o dhlrs -g dhlrs /data
COPY --from=build /out/bin/dhlrs /usr/local/bin/
COPY LICENSE-APACHE LICENSE-MIT /usr/share/doc/dhlrs/
USER 10001
WORKDIR /data
VOLUME /data
CMD ["dhlrs", "serve", "--data", "/data"]
