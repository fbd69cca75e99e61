# An OpenTelemetry collector for silos and applications that export OTLP (OTEL_EXPORTER_OTLP_ENDPOINT or Telemetry:OtlpEndpoint).
# It exposes metrics to Prometheus under the same names as a silo's /metrics, and forwards traces and logs to an OTLP backend.
receivers:
  otlp:
    protocols:
      grpc:
        endpoint: 0.0.0.0:4317
      http:
        endpoint: 0.0.0.0:4318

processors:
  memory_limiter:
    check_interval: 1s
    limit_percentage: 80
    spike_limit_percentage: 20

  # service.namespace/service.name becomes the job label (CLUSTER/grid), and service.instance.id becomes the instance label (the silo's
  # name). Scrape with honor_labels, as in prometheus/prometheus.yml.
  resource:
    attributes:
      - key: deployment.environment.name
        value: ${env:DEPLOYMENT_ENVIRONMENT}
        action: upsert

  # Keep all failed, slow and sync traces, and 5% of the rest.
  tail_sampling:
    decision_wait: 10s
    num_traces: 50000
    policies:
      - name: errors
        type: status_code
        status_code:
          status_codes: [ERROR]
      - name: slow
        type: latency
        latency:
          threshold_ms: 250
      - name: syncs
        type: string_attribute
        string_attribute:
          key: grid.sync.kind
          values: [full, delta, partial]
      - name: some
        type: probabilistic
        probabilistic:
          sampling_percentage: 5

  batch:
    send_batch_size: 2048
    timeout: 2s

exporters:
  prometheus:
    endpoint: 0.0.0.0:8889
    # Silos export every minute. Older series expire, so that GridSiloDown fires promptly.
    metric_expiration: 3m
    resource_to_telemetry_conversion:
      enabled: false

  otlp:
    endpoint: ${env:OTLP_BACKEND}
    tls:
      insecure: true

service:
  pipelines:
    metrics:
      receivers: [otlp]
      processors: [memory_limiter, resource, batch]
      exporters: [prometheus]
    traces:
      receivers: [otlp]
      processors: [memory_limiter, resource, tail_sampling, batch]
      exporters: [otlp]
    logs:
      receivers: [otlp]
      processors: [memory_limiter, resource, batch]
      exporters: [otlp]
