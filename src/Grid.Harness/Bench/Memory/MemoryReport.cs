using Grid.Harness.Bench.Peers;

namespace Grid.Harness.Bench.Memory;

/// <summary>The results of a run. This is also the JSON output.</summary>
/// <param name="Rows">The rows, in report order.</param>
/// <param name="Versions">The version that each server reports.</param>
/// <param name="Missing">The programs that were skipped because they are not installed.</param>
internal sealed record MemoryReport(
    IReadOnlyList<MemoryRowReport> Rows, IReadOnlyDictionary<string, string> Versions, IReadOnlyList<string> Missing);

/// <summary>The results of all servers for one type and size.</summary>
/// <param name="Type">The type's name.</param>
/// <param name="Size">The number of elements of a key. The elements of a string are its bytes.</param>
/// <param name="Keys">The number of keys that were measured. Grid had four times as many.</param>
/// <param name="Servers">The servers that have the type.</param>
internal sealed record MemoryRowReport(string Type, int Size, int Keys, IReadOnlyList<MemoryServerReport> Servers)
{
    /// <summary>The other server whose memory grew least, or null if there is none.</summary>
    public string? BestOther => Best?.Server;

    /// <summary>Grid's growth divided by that server's, or null if either is missing.</summary>
    public double? Ratio => Find(Peer.Ours)?.ResidentBytesPerKey / Best?.ResidentBytesPerKey;

    /// <summary>The memory of a key in Grid by the published sizing rule.</summary>
    public double EstimatedBytesPerKey { get; init; }

    private MemoryServerReport? Best => Servers
        .Where(static server => server.Server != Peer.Ours && server.ResidentBytesPerKey > 0)
        .MinBy(static server => server.ResidentBytesPerKey);

    public MemoryServerReport? Find(string server) => Servers.FirstOrDefault(each => each.Server == server);
}

/// <summary>The result of one server in one row.</summary>
/// <param name="Server">The server's name.</param>
/// <param name="ResidentBytesPerKey">The growth of the process's resident memory, divided by the number of keys.</param>
/// <param name="UsedBytesPerKey">The same for <c>used_memory</c> in <c>INFO</c>, or null if the server does not report it.</param>
/// <param name="BaselineBytes">The resident memory after the warm-up.</param>
internal sealed record MemoryServerReport(string Server, double ResidentBytesPerKey, double? UsedBytesPerKey, long BaselineBytes);
