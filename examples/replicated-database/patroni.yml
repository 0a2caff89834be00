# SPDX-License-Identifier: BSD-2-Clause
scope: db
etcd3:
  hosts: etcd1:2379,etcd2:2379,etcd3:2379
restapi:
  listen: 0.0.0.0:8008

# Only the first start reads this section. Afterwards, use `patronictl edit-config`.
bootstrap:
  initdb: [data-checksums, {encoding: UTF8}]
  dcs:
    # A commit waits for a second member, and only that member can become the primary.
    synchronous_mode: true
    synchronous_mode_strict: true
    postgresql:
      use_pg_rewind: true

postgresql:
  listen: 0.0.0.0:5432
  data_dir: /data/pg
  pgpass: /tmp/pgpass
  parameters: {unix_socket_directories: /tmp}
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
  pg_hba:
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
