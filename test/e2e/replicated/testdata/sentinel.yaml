# SPDX-License-Identifier: BSD-2-Clause
# Redis as Compose files usually have it: a service for each server. If NAMES is yes, the servers
# announce their names. Otherwise the sentinels know them by their addresses.
# No image, program or user is called Redis or Sentinel: the servers run store, and ask is the client.
name: cache

x-redis: &redis
  image: debian:12
  pull_policy: missing
  working_dir: /data
  environment: {RELEASE: "1"}
  healthcheck: {test: ask ping}

services:
  redis1:
    <<: *redis
    command: store --protected-mode no --appendonly yes ${NAMES:+--replica-announce-ip redis1}
    volumes: ["redis1:/data"]
    deploy: {placement: {constraints: [node.hostname==node1]}}
  redis2:
    <<: *redis
    command: store --protected-mode no --appendonly yes --replicaof redis1 6379 ${NAMES:+--replica-announce-ip redis2}
    volumes: ["redis2:/data"]
    deploy: {placement: {constraints: [node.hostname==node2]}}
  redis3:
    <<: *redis
    command: store --protected-mode no --appendonly yes --replicaof redis1 6379 ${NAMES:+--replica-announce-ip redis3}
    volumes: ["redis3:/data"]
    deploy: {placement: {constraints: [node.hostname==node3]}}
  sentinel:
    <<: *redis
    image: watch:1
    hostname: "sentinel{{.Task.Slot}}"
    command:
      - sh
      - -ec
      - |
        [ -e watch.conf ] || cat >watch.conf <<END
        sentinel resolve-hostnames yes
        sentinel announce-hostnames ${NAMES:-no}
        sentinel monitor main redis1 6379 2
        sentinel down-after-milliseconds main 5000
        sentinel failover-timeout main 10000
        END
        exec store watch.conf --sentinel
    volumes: ["sentinel:/data"]
    healthcheck: {test: ask -p 26379 ping}
    depends_on:
      redis1: {condition: service_healthy}
    deploy:
      replicas: 3
      placement: {max_replicas_per_node: 1}

volumes:
  redis1:
  redis2:
  redis3:
  sentinel: {name: "cache_sentinel{{.Task.Slot}}"}
