# SPDX-License-Identifier: BSD-2-Clause
# PostgreSQL with Patroni and etcd on three nodes: see docs/guides/replicated-database.md.
name: db

services:
  etcd:
    build: .
    hostname: "etcd{{.Task.Slot}}"
    command: etcd
    environment:
      ETCD_NAME: "etcd{{.Task.Slot}}"
      ETCD_DATA_DIR: /data/etcd
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://etcd{{.Task.Slot}}:2380"
      ETCD_ADVERTISE_CLIENT_URLS: "http://etcd{{.Task.Slot}}:2379"
      ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
      ETCD_INITIAL_CLUSTER_STATE: new
      ETCD_AUTO_COMPACTION_RETENTION: 1h
    volumes: ["etcd:/data"]
    healthcheck: {test: etcdctl endpoint health}
    deploy:
      replicas: 3
      placement: {max_replicas_per_node: 1}

  pg:
    build: .
    hostname: "pg{{.Task.Slot}}"
    command:
      - sh
      - -ec
      - |
        password=$$(cat /run/secrets/password)
        export PATRONI_SUPERUSER_PASSWORD=$$password PATRONI_REPLICATION_PASSWORD=$$password
        exec patroni /etc/patroni.yml
    environment:
      PATRONI_NAME: "pg{{.Task.Slot}}"
      PATRONI_RESTAPI_CONNECT_ADDRESS: "pg{{.Task.Slot}}:8008"
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: "pg{{.Task.Slot}}:5432"
      PATRONICTL_CONFIG_FILE: /etc/patroni.yml
    configs: [{source: patroni, target: /etc/patroni.yml}]
    secrets: [password]
    volumes: ["pg:/data"]
    labels: {satl.health.http: /health, satl.health.http.port: "8008"}
    depends_on:
      etcd: {condition: service_healthy}
    stop_grace_period: 1m
    deploy:
      replicas: 3
      placement: {max_replicas_per_node: 1}

volumes:
  etcd: {name: "db_etcd{{.Task.Slot}}"}
  pg: {name: "db_pg{{.Task.Slot}}"}

configs:
  patroni: {file: patroni.yml}

secrets:
  password: {file: password.txt}
