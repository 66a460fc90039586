# The program with all transports, and curl for health checks. This file has not been run.
#   docker build --build-arg DHLRS_COMMIT="$(git rev-parse HEAD)" -t dhlrs .

FROM rust:1.95-bookworm AS build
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
    && apt-get install -y --no-install-recommends ca-certificates curl libssl3 \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 10001 --user-group --create-home dhlrs \
    && install -d -o dhlrs -g dhlrs /data
COPY --from=build /out/dhlrs /usr/local/bin/
COPY --from=build /out/LICENSE-* /usr/share/doc/dhlrs/
USER 10001
WORKDIR /data
VOLUME /data
CMD ["dhlrs", "serve", "--data", "/data"]
