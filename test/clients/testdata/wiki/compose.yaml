name: wiki
services:
  web:
    image: wiki/web:1
    command: [httpd, -f, -h, /data]
    restart: always
    stop_signal: SIGKILL
    ports: ["8080:80"]
    volumes:
      - data:/data
      - ./files:/files
      - /sessions
volumes:
  data:
