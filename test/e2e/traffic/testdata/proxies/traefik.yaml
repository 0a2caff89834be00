# Traefik keeps its connections to tasks open, except with this transport.
http:
  serversTransports:
    closing:
      maxIdleConnsPerHost: -1
