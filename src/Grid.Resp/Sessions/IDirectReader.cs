using Grid.Formats.Operations;

namespace Grid.Resp.Sessions;

/// <summary>Reads from the primaries on this silo without a batch. It checks no permissions. Implementations are thread-safe.</summary>
internal interface IDirectReader
{
    /// <summary>The version of the keyspace routing, for a request.</summary>
    long RoutingVersion { get; }

    /// <summary>Returns whether <see cref="Read"/> is likely to answer a read of a shard.</summary>
    bool CanRead(int shard);

    /// <summary>Executes the request of a <see cref="DirectReadWriter"/> on this thread, up to the first read that is declined.</summary>
    /// <returns>The results, which are valid until this thread's next call.</returns>
    ReadOnlySpan<byte> Read(ReadOnlySpan<byte> request);
}
