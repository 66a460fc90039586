# Scrapes the members of compose.yaml, from a container in the same network.
global:
  scrape_interval: 15s

rule_files:
  - prometheus-alerts.yml

scrape_configs:
  # The alerts NodeIsDown and NoNodeIsScraped depend on this name.
  - job_name: dhlrs
    authorization:
      # This file contains only an access token. The token needs the right `read`, without scopes.
      credentials_file: dhlrs-token
    static_configs:
      - targets: ["a:7480", "b:7480", "c:7480"]
    # For kubernetes.yaml in the namespace `default`, replace static_configs with:
    # dns_sd_configs:
    #   - { names: [shop.default.svc.cluster.local], type: A, port: 7480 }
