version: "3.8"
services:
  web:
    image: app:1
    command: [/app, -delay, 2s]
    healthcheck: {test: [CMD, /app, -probe, "http://127.0.0.1/health"], interval: 500ms, timeout: 10s, start_period: 1m}
  unordered:
    image: nginx:e2e
    configs: [{source: nginx, target: /etc/nginx/nginx.conf}]
    ports: ["8081:81"]
    deploy:
      restart_policy: {delay: 1s}
  ordered:
    image: nginx:e2e
    configs: [{source: nginx, target: /etc/nginx/nginx.conf}]
    ports: ["8082:81"]
    deploy:
      labels: {satl.start.after: web}
configs:
  nginx: {file: nginx.conf}
