using System.Collections;
using System.Globalization;
using Grid.Server.Configuration;
using OpenTelemetry.Exporter;

namespace Grid.Server.Telemetry;

/// <summary>
/// The standard OpenTelemetry variables, in the form that the SDK reads from the host's configuration. Values come from the environment,
/// with the <c>Telemetry</c> section as fallback. As in the specification, an empty variable counts as unset.
/// </summary>
/// <remarks>
/// The SDK reads the general variables itself. It ignores per-signal ones, such as <c>OTEL_EXPORTER_OTLP_TRACES_ENDPOINT</c>, when an
/// exporter is added per signal, so <see cref="ApplyTo"/> applies those.
/// </remarks>
internal sealed class OtelVariables
{
    private const string Prefix = "OTEL_";
    private const string General = "OTEL_EXPORTER_OTLP";
    private const string Endpoint = "ENDPOINT";
    private const string Protocol = "PROTOCOL";
    private const string Headers = "HEADERS";
    private const string Timeout = "TIMEOUT";
    private const string HttpProtobuf = "http/protobuf";

    private OtelVariables(Dictionary<string, string?> all) => All = all;

    /// <summary>The telemetry signals, named as in the variables.</summary>
    public enum Signal
    {
        /// <summary>Metrics.</summary>
        Metrics,

        /// <summary>Traces.</summary>
        Traces,

        /// <summary>Logs.</summary>
        Logs,
    }

    /// <summary>All variables, by name.</summary>
    public IReadOnlyDictionary<string, string?> All { get; }

    /// <summary>Merges the settings and the environment. The environment takes precedence.</summary>
    public static OtelVariables From(TelemetrySettings settings, IDictionary environment)
    {
        Dictionary<string, string?> all = new(StringComparer.OrdinalIgnoreCase);
        if (settings.OtlpEndpoint.Length > 0)
        {
            all[$"{General}_{Endpoint}"] = settings.OtlpEndpoint;
            all[$"{General}_{Protocol}"] = settings.OtlpProtocol == OtlpProtocol.Grpc ? "grpc" : HttpProtobuf;
        }

        if (settings.OtlpHeaders.Length > 0)
            all[$"{General}_{Headers}"] = settings.OtlpHeaders;
        foreach (DictionaryEntry variable in environment)
        {
            if (variable is { Key: string name, Value: string value } && name.StartsWith(Prefix, StringComparison.Ordinal) && !string.IsNullOrWhiteSpace(value))
                all[name] = value;
        }

        return new OtelVariables(all);
    }

    /// <summary>
    /// Returns whether a signal is exported over OTLP: either <c>OTEL_*_EXPORTER</c> includes <c>otlp</c>, or it is unset and an endpoint
    /// is configured.
    /// </summary>
    public bool Exports(Signal signal) =>
        ExportersOf(signal) is { } exporters ? exporters.Contains("otlp", StringComparer.OrdinalIgnoreCase) : Of(signal, Endpoint) is not null;

    /// <summary>Whether <c>OTEL_METRICS_EXPORTER</c> enables <c>/metrics</c>.</summary>
    public bool AsksForPrometheus => ExportersOf(Signal.Metrics)?.Contains("prometheus", StringComparer.OrdinalIgnoreCase) == true;

    /// <summary>Applies the per-signal variables to an exporter.</summary>
    /// <exception cref="CommandException">A variable is invalid.</exception>
    public void ApplyTo(OtlpExporterOptions options, Signal signal)
    {
        if (Own(signal, Protocol) is { } protocol)
        {
            options.Protocol = protocol.Trim().ToLowerInvariant() switch
            {
                "grpc" => OtlpExportProtocol.Grpc,
                HttpProtobuf => OtlpExportProtocol.HttpProtobuf,
                _ => throw Unreadable(signal, Protocol, protocol, $"expected grpc or {HttpProtobuf}"),
            };
        }

        // A per-signal endpoint is used as is, whereas the exporter appends the signal's path to the general endpoint.
        if (Own(signal, Endpoint) is { } endpoint)
            options.Endpoint = Uri.TryCreate(endpoint.Trim(), UriKind.Absolute, out Uri? address) ? address : throw Unreadable(signal, Endpoint, endpoint, "expected a URL");
        if (Own(signal, Headers) is { } headers)
            options.Headers = headers;
        if (Own(signal, Timeout) is { } timeout)
        {
            options.TimeoutMilliseconds = int.TryParse(timeout, NumberStyles.None, CultureInfo.InvariantCulture, out int milliseconds)
                ? milliseconds
                : throw Unreadable(signal, Timeout, timeout, "expected a number of milliseconds");
        }
    }

    private static string NameOf(Signal signal) => signal.ToString().ToUpperInvariant();

    private static CommandException Unreadable(Signal signal, string what, string value, string expected) =>
        new(ExitCode.Usage, $"the environment variable {General}_{NameOf(signal)}_{what} is '{value}'; {expected}.");

    private string[]? ExportersOf(Signal signal) =>
        All.GetValueOrDefault($"{Prefix}{NameOf(signal)}_EXPORTER")?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    private string? Own(Signal signal, string what) => All.GetValueOrDefault($"{General}_{NameOf(signal)}_{what}");

    private string? Of(Signal signal, string what) => Own(signal, what) ?? All.GetValueOrDefault($"{General}_{what}");
}
