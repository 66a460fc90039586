# A cluster of three members. docs/guides/containers.md shows how to build the image and create the secrets.
name: shop

x-member: &member
  image: dhlrs:0.2.0
  # The image is built locally, and is in no public registry.
  pull_policy: never
  command:
    - dhlrs
    - serve
    - --cluster=shop
    - --peer=a:7421,b:7421,c:7421
    - --data=/data
    - --keep-history=7d
    - --require-auth
    - --http=0.0.0.0:7480
    - --http-plain
    - --http-tokens=/run/secrets/tokens
    - --drain-timeout=50s
  environment:
    DHLRS_SECRET: ${DHLRS_SECRET:?set it in the file .env}
    # Set only while you rotate the secret.
    DHLRS_OTHER_SECRET: ${DHLRS_OTHER_SECRET:-}
    # For `docker compose exec a dhlrs status`.
    DHLRS_URL: ws://127.0.0.1:7421
  # The token file belongs to root, and the node reads it through group 0. Do not set `uid` or `gid`: Docker before
  # version 28 then fails to copy the secret, because it looks up the image's `10001:10001` as a user name.
  secrets:
    - { source: tokens, mode: 0440 }
  group_add: ["0"]
  # A member is healthy only with a quorum, so no member may wait for another with `depends_on`.
  healthcheck:
    test: [CMD, curl, -fsS, "http://127.0.0.1:7480/readyz"]
    interval: 5s
    timeout: 6s
    start_period: 10m
  # Longer than --drain-timeout.
  stop_grace_period: 60s
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  a: { <<: *member, hostname: a, volumes: ["data-a:/data"], ports: ["127.0.0.1:7480:7480"] }
  b: { <<: *member, hostname: b, volumes: ["data-b:/data"], ports: ["127.0.0.1:7481:7480"] }
  c: { <<: *member, hostname: c, volumes: ["data-c:/data"], ports: ["127.0.0.1:7482:7480"] }

# Compose would read a name of one letter as a Windows drive, and create an anonymous volume.
volumes: { data-a: {}, data-b: {}, data-c: {} }

secrets:
  # With `file:`, Compose would ignore `mode`, and keep the owner and mode that the file has on the host.
  tokens: { environment: DHLRS_TOKENS }
