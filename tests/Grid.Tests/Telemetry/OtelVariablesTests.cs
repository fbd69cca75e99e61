using System.Collections;
using Grid.Server;
using Grid.Server.Configuration;
using Grid.Server.Telemetry;
using OpenTelemetry.Exporter;
using Xunit;

namespace Grid.Tests.Telemetry;

/// <summary>Checks that the standard OpenTelemetry variables override the Telemetry section.</summary>
public sealed class OtelVariablesTests
{
    private const string Endpoint = "OTEL_EXPORTER_OTLP_ENDPOINT";

    [Fact]
    public void Nothing_is_exported_without_an_endpoint()
    {
        OtelVariables variables = From(new TelemetrySettings());
        Assert.Empty(variables.All);
        Assert.All(Enum.GetValues<OtelVariables.Signal>(), signal => Assert.False(variables.Exports(signal)));
    }

    [Fact]
    public void The_file_sets_the_endpoint_and_protocol()
    {
        OtelVariables variables = From(new TelemetrySettings { OtlpEndpoint = "http://collector:4318", OtlpProtocol = OtlpProtocol.HttpProtobuf, OtlpHeaders = "key=1" });
        Assert.Equal(("http://collector:4318", "http/protobuf", "key=1"), (variables.All[Endpoint], variables.All["OTEL_EXPORTER_OTLP_PROTOCOL"], variables.All["OTEL_EXPORTER_OTLP_HEADERS"]));
        Assert.All(Enum.GetValues<OtelVariables.Signal>(), signal => Assert.True(variables.Exports(signal)));
    }

    [Fact]
    public void The_environment_overrides_the_file_and_other_variables_are_ignored()
    {
        OtelVariables variables = From(new TelemetrySettings { OtlpEndpoint = "http://file:4317" }, (Endpoint, "http://environment:4317"), ("PATH", "/bin"));
        Assert.Equal("http://environment:4317", variables.All[Endpoint]);
        Assert.DoesNotContain("PATH", variables.All.Keys);
    }

    [Fact]
    public void A_kind_can_be_left_out_or_be_the_only_one()
    {
        OtelVariables without = From(new TelemetrySettings { OtlpEndpoint = "http://file:4317" }, ("OTEL_TRACES_EXPORTER", "none"));
        Assert.False(without.Exports(OtelVariables.Signal.Traces));
        Assert.True(without.Exports(OtelVariables.Signal.Logs));
        OtelVariables only = From(new TelemetrySettings(), ("OTEL_EXPORTER_OTLP_METRICS_ENDPOINT", "http://environment:4318/v1/metrics"));
        Assert.True(only.Exports(OtelVariables.Signal.Metrics));
        Assert.False(only.Exports(OtelVariables.Signal.Traces));
    }

    [Fact]
    public void An_empty_variable_is_one_that_is_not_set()
    {
        OtelVariables variables = From(new TelemetrySettings { OtlpEndpoint = "http://file:4317" }, (Endpoint, ""), ("OTEL_TRACES_EXPORTER", " "));
        Assert.Equal("http://file:4317", variables.All[Endpoint]);
        Assert.True(variables.Exports(OtelVariables.Signal.Traces));
    }

    [Theory]
    [InlineData("prometheus", false, true)]
    [InlineData("otlp", true, false)]
    [InlineData("OTLP, prometheus", true, true)]
    [InlineData("console", false, false)]
    public void Metrics_go_where_their_exporters_are_named(string exporters, bool pushed, bool scraped)
    {
        OtelVariables variables = From(new TelemetrySettings { OtlpEndpoint = "http://file:4317", Prometheus = false }, ("OTEL_METRICS_EXPORTER", exporters));
        Assert.Equal((pushed, scraped), (variables.Exports(OtelVariables.Signal.Metrics), MetricsEndpoint.IsServed(new TelemetrySettings { Prometheus = false }, variables)));
    }

    [Fact]
    public void An_exporter_that_is_named_needs_no_address_since_the_specification_has_one() =>
        Assert.True(From(new TelemetrySettings(), ("OTEL_TRACES_EXPORTER", "otlp")).Exports(OtelVariables.Signal.Traces));

    [Fact]
    public void A_signal_specific_variable_affects_only_that_signal()
    {
        OtelVariables variables = From(
            new TelemetrySettings { OtlpEndpoint = "http://file:4317", OtlpHeaders = "key=1" },
            ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "http://traces:4318/v1/traces"),
            ("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "http/protobuf"),
            ("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "key=2"),
            ("OTEL_EXPORTER_OTLP_TRACES_TIMEOUT", "1500"));
        OtlpExporterOptions traces = new(), logs = new();
        Uri general = logs.Endpoint;
        variables.ApplyTo(traces, OtelVariables.Signal.Traces);
        variables.ApplyTo(logs, OtelVariables.Signal.Logs);
        Assert.Equal((new Uri("http://traces:4318/v1/traces"), OtlpExportProtocol.HttpProtobuf, "key=2", 1500), (traces.Endpoint, traces.Protocol, traces.Headers, traces.TimeoutMilliseconds));
        Assert.Equal(general, logs.Endpoint);
    }

    [Theory]
    [InlineData("ENDPOINT", "collector")]
    [InlineData("PROTOCOL", "http/json")]
    [InlineData("TIMEOUT", "10s")]
    public void An_invalid_value_is_reported_with_its_variable(string what, string value)
    {
        OtelVariables variables = From(new TelemetrySettings(), ($"OTEL_EXPORTER_OTLP_LOGS_{what}", value));
        CommandException refused = Assert.Throws<CommandException>(() => variables.ApplyTo(new OtlpExporterOptions(), OtelVariables.Signal.Logs));
        Assert.Contains($"OTEL_EXPORTER_OTLP_LOGS_{what} is '{value}'", refused.Message, StringComparison.Ordinal);
        Assert.Equal(ExitCode.Usage, refused.ExitCode);
    }

    private static OtelVariables From(TelemetrySettings settings, params (string Name, string Value)[] environment) =>
        OtelVariables.From(settings, new Hashtable(environment.ToDictionary(static variable => variable.Name, static variable => variable.Value)));
}
