namespace Grid.Client;

/// <summary>
/// Controls what Grid does to the Orleans connections that it shares with the application's own grains. Configure it in the services of
/// a silo or an Orleans client. It is read when the host starts.
/// </summary>
public sealed class GridTransportOptions
{
    /// <summary>
    /// Whether Grid leaves the application's Orleans connections to Orleans. If true, a silo keeps Orleans' socket transport instead of
    /// Grid's, and Grid never closes an Orleans client's connection to a gateway that has stopped responding. The default is false.
    /// </summary>
    public bool KeepOrleansTransport { get; set; }
}
