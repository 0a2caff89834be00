# A guestbook with a database, as in SatL's tutorial. The images are built from the Satlfiles beside it.
services:
  web:
    image: guestbook-web:latest
    ports:
      - "18090:8080"
    environment:
      DB_HOST: db
    secrets:
      - source: db_password
        target: db_password
    healthcheck:
      test: ["CMD-SHELL", "set -- $$(busybox hostname -i); busybox wget -q -O /dev/null http://$$1:8080/"]
      # The tutorial has 5s, 3s and 2, and no start_period, stop_grace_period or update_config. These suit a test.
      interval: 2s
      timeout: 10s
      retries: 3
      start_period: 60s
    stop_grace_period: 3s
    deploy:
      replicas: 3
      update_config: {monitor: 1s}
      placement:
        preferences:
          - spread: node.hostname
  db:
    image: guestbook-db:latest
    volumes:
      - dbdata:/var/lib/postgresql/data
    secrets:
      - source: db_password
        target: db_password
    deploy:
      placement:
        constraints:
          - node.hostname==$DB_NODE
volumes:
  dbdata:
secrets:
  db_password:
    external: true
