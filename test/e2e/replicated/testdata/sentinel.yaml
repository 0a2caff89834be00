# SPDX-License-Identifier: BSD-2-Clause
# Redis as Compose files usually have it: a service for each server. If NAMES is yes, the servers
# announce their names. Otherwise the sentinels know them by their addresses.
name: cache

x-redis: &redis
  image: debian:12
  pull_policy: missing
  working_dir: /data
  environment: {RELEASE: "1"}
  healthcheck: {test: redis-cli ping}

services:
  redis1:
    <<: *redis
    command: redis-server --protected-mode no --appendonly yes ${NAMES:+--replica-announce-ip redis1}
    volumes: ["redis1:/data"]
    deploy: {placement: {constraints: [node.hostname==node1]}}
  redis2:
    <<: *redis
    command: redis-server --protected-mode no --appendonly yes --replicaof redis1 6379 ${NAMES:+--replica-announce-ip redis2}
    volumes: ["redis2:/data"]
    deploy: {placement: {constraints: [node.hostname==node2]}}
  redis3:
    <<: *redis
    command: redis-server --protected-mode no --appendonly yes --replicaof redis1 6379 ${NAMES:+--replica-announce-ip redis3}
    volumes: ["redis3:/data"]
    deploy: {placement: {constraints: [node.hostname==node3]}}
  sentinel:
    <<: *redis
    hostname: "sentinel{{.Task.Slot}}"
    command:
      - sh
      - -ec
      - |
        [ -e sentinel.conf ] || cat >sentinel.conf <<END
        sentinel resolve-hostnames yes
        sentinel announce-hostnames ${NAMES:-no}
        sentinel monitor main redis1 6379 2
        sentinel down-after-milliseconds main 5000
        sentinel failover-timeout main 10000
        END
        exec redis-sentinel sentinel.conf
    volumes: ["sentinel:/data"]
    healthcheck: {test: redis-cli -p 26379 ping}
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
