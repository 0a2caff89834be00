# SPDX-License-Identifier: BSD-2-Clause
# The stack of the guide "A production site".

name: site

services:
  web:
    build: app
    secrets: [app_password]
    labels:
      satl.route: ${SITE:-localhost}
      satl.health.http: /live
      satl.ready.http: /ready
    deploy:
      replicas: 2
      labels:
        satl.start.after: migrate
        satl.health.requires: db

  migrate:
    build: app
    command: python3 migrate.py
    secrets: [db_password, app_password]
    deploy: {mode: replicated-job, restart_policy: {condition: none}}

  db:
    image: postgres:17
    pull_policy: missing
    environment: {POSTGRES_DB: site, POSTGRES_PASSWORD_FILE: /run/secrets/db_password}
    secrets: [db_password]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -U postgres -h 127.0.0.1}
    stop_grace_period: 1m

volumes:
  data:
    labels:
      satl.volume.snapshots: hourly:24,daily:7
      satl.volume.snapshots.before: psql -U postgres -c CHECKPOINT

secrets:
  db_password: {file: db_password}
  app_password: {file: app_password}
