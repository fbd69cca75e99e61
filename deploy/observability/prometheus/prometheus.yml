# Prometheus with a static list of silos. Validate it with: promtool check config prometheus.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - ../rules/grid.recording.yml
  - ../rules/grid.alerts.yml

scrape_configs:
  # The rules and the dashboard depend on the job name. The port is Silo:HttpPort.
  - job_name: grid
    static_configs:
      - targets:
          - 127.0.0.1:8080

  # 'grid backup --continuous --metrics 127.0.0.1:9464':
  # - job_name: grid-backup
  #   static_configs:
  #     - targets: [127.0.0.1:9464]

  # Client applications that use AddGridInstrumentation() and their own Prometheus exporter:
  # - job_name: grid-clients
  #   static_configs:
  #     - targets: [app:8080]

  # Silos and applications that export to a collector (otel/collector.yaml), which preserves their job and instance labels:
  # - job_name: grid-collector
  #   honor_labels: true
  #   static_configs:
  #     - targets: [collector:8889]
