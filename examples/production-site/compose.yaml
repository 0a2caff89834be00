# SPDX-License-Identifier: BSD-2-Clause
# The stack of the guide "A production site".

name: site

services:
  proxy:
    image: caddy:2
    pull_policy: missing
    networks: [front]
    ports: ["80:80", "443:443"]
    configs: [{source: Caddyfile, target: /etc/caddy/Caddyfile}]
    volumes: ["certificates:/data"]
    labels: {satl.health.http: /, satl.health.http.port: "8080", satl.ready.http: /live, satl.ready.http.port: "8080"}
    deploy:
      labels: {satl.start.after: web}
      update_config: {order: start-first} # Caddy can share its volume

  web:
    build: app
    networks: [front, back]
    secrets: [app_password]
    labels:
      satl.health.http: /live
      satl.health.http.port: "8000"
      satl.ready.http: /ready
    deploy:
      replicas: 2
      labels:
        satl.start.after: migrate
        satl.health.requires: db

  migrate:
    build: app
    networks: [back]
    command: python3 migrate.py
    secrets: [db_password, app_password]
    deploy: {mode: replicated-job, restart_policy: {condition: none}}

  db:
    image: postgres:17
    pull_policy: missing
    networks: [back]
    environment: {POSTGRES_DB: site, POSTGRES_PASSWORD_FILE: /run/secrets/db_password}
    secrets: [db_password]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -U postgres -h 127.0.0.1}
    stop_grace_period: 1m

networks:
  front:
  back:

volumes:
  certificates:
  data:
    labels:
      satl.volume.snapshots: hourly:24,daily:7
      satl.volume.snapshots.before: psql -U postgres -c CHECKPOINT

secrets:
  db_password: {file: db_password}
  app_password: {file: app_password}

configs:
  Caddyfile: {file: Caddyfile}
