using System.Net;
using Grid.Harness.Bench.Collections;

namespace Grid.Harness.Bench.Peers;

/// <summary>A running server under test. Disposing it closes its clients and stops its processes.</summary>
internal interface IPeerServer : IAsyncDisposable
{
    /// <summary>The version that the server reports.</summary>
    string Version { get; }

    /// <summary>The IDs of the server's processes.</summary>
    IReadOnlyList<int> Processes { get; }

    /// <summary>The endpoint for Redis clients. Grid opens it only in the setups that use it.</summary>
    IPEndPoint RespPort => throw new NotSupportedException("This server has no Redis port.");

    /// <summary>The load generator of the server's setup, or null if the clients are in this process.</summary>
    ILoadDriver? Driver => null;

    /// <summary>
    /// Returns a load target that spreads its callers over separate client instances, each with its own connections. Clients stay
    /// connected and are reused by later calls. Writes have the durability of the server's setup.
    /// </summary>
    Task<ILoadStore> ConnectAsync(int clients, CancellationToken cancellation);

    /// <summary>Returns a load target that runs a workload on collections, with the same clients.</summary>
    Task<ILoadStore> ConnectAsync(int clients, CollectionWorkload workload, CancellationToken cancellation) =>
        throw new NotSupportedException("This server has no collections.");
}
