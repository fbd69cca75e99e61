using Grid.Transport.Telemetry;

namespace Grid.Client.Telemetry;

/// <summary>The names of the meter and activity source that Grid uses in clients and silos.</summary>
public static class GridTelemetry
{
    /// <summary>The name of the meter.</summary>
    public const string MeterName = TelemetryNames.Meter;

    /// <summary>The name of the activity source.</summary>
    public const string ActivitySourceName = TelemetryNames.ActivitySource;

    /// <summary>The name reported for all keyspaces after the first <see cref="KeyspacesNamedMax"/> that a process uses.</summary>
    public const string OtherKeyspaces = TelemetryNames.OtherKeyspaces;

    /// <summary>The maximum number of keyspaces that are reported by name. This limits metric cardinality.</summary>
    public const int KeyspacesNamedMax = TelemetryNames.MaxNamedKeyspaces;
}
