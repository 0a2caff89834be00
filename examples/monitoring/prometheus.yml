# SPDX-License-Identifier: BSD-2-Clause
# Run it with: prometheus --config.file prometheus.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # One job for each cluster, with a name that begins with "satld".
  - job_name: satld
    static_configs:
      # The metrics_addr of every node: managers report the states of services, and each node its own probes.
      - targets: ["127.0.0.1:9323"]
