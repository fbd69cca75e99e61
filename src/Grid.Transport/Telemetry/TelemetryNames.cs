namespace Grid.Transport.Telemetry;

/// <summary>The names that clients and nodes share. Applications find them in <c>GridTelemetry</c>.</summary>
public static class TelemetryNames
{
    public const string Meter = "Grid";
    public const string ActivitySource = "Grid";
    public const string OtherKeyspaces = "_other";
    public const int MaxNamedKeyspaces = 64;
}
