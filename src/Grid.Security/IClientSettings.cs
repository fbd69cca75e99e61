namespace Grid.Security;

/// <summary>The current limits on clients. <c>GridOptions</c> documents them. Implementations are thread-safe.</summary>
internal interface IClientSettings
{
    int ClientConnectionsMax { get; }

    int ClientRequestsMax { get; }

    long ClientBytesMax { get; }

    int PendingConnectionsMax { get; }
}
