using Grid.Silo;

namespace Grid.Server.Configuration;

/// <summary>The transport for exported telemetry.</summary>
internal enum OtlpProtocol
{
    /// <summary>Uses gRPC, usually on port 4317.</summary>
    Grpc,

    /// <summary>Uses Protocol Buffers over HTTP, usually on port 4318.</summary>
    HttpProtobuf,
}

/// <summary>Export of metrics, traces and logs (section <c>Telemetry</c>). The standard <c>OTEL_*</c> variables take precedence.</summary>
internal sealed class TelemetrySettings
{
    public const string Section = "Telemetry";

    /// <summary>The URL of an OTLP collector for metrics, traces and logs. If empty, nothing is exported.</summary>
    [Setting]
    public string OtlpEndpoint { get; set; } = "";

    /// <summary>The OTLP transport.</summary>
    [Setting]
    public OtlpProtocol OtlpProtocol { get; set; } = OtlpProtocol.Grpc;

    /// <summary>Headers for OTLP requests, such as an API key, as comma-separated <c>NAME=VALUE</c> pairs.</summary>
    [Setting(Secret = true)]
    public string OtlpHeaders { get; set; } = "";

    /// <summary>Whether the HTTP listener serves <c>/metrics</c> for Prometheus.</summary>
    [Setting]
    public bool Prometheus { get; set; } = true;
}
