using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Routes;

/// <summary>The route to one silo. Thread-safe.</summary>
internal interface ISiloRoute : IRequestChannel
{
    /// <summary>Returns the channel for the direct reads of a shard, or null if there is none.</summary>
    IReadChannel? FindReadChannel(int shard);

    /// <summary>Returns the direct connection for a shard if it accepts requests.</summary>
    RequestConnection? FindOpenConnection(int shard);
}
