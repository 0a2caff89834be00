# SPDX-License-Identifier: BSD-2-Clause
# Redis, a replica and Sentinel, without any volume. Sentinel knows the servers by their addresses.
name: pair

x-redis: &redis
  image: debian:12
  pull_policy: missing
  working_dir: /tmp
  healthcheck: {test: redis-cli ping, interval: 1s, timeout: 10s}
  deploy: {restart_policy: {condition: any, delay: 100ms}}

services:
  one:
    <<: *redis
    command: redis-server --protected-mode no --repl-diskless-sync-delay 0
  two:
    <<: *redis
    command: redis-server --protected-mode no --repl-diskless-sync-delay 0 --replicaof one 6379
    depends_on: [one]
  watch:
    <<: *redis
    command:
      - sh
      - -ec
      - |
        cat >watch.conf <<END
        sentinel resolve-hostnames yes
        sentinel monitor main one 6379 1
        sentinel down-after-milliseconds main 3000
        sentinel failover-timeout main 10000
        END
        exec redis-server watch.conf --sentinel
    healthcheck: {test: redis-cli -p 26379 ping, interval: 1s, timeout: 10s}
    depends_on:
      two: {condition: service_healthy}
