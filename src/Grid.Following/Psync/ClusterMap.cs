using System.Collections;
using System.Globalization;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>A primary of the source.</summary>
/// <param name="Address">Its address.</param>
/// <param name="Slots">Its slots as the cluster prints them, or empty if it has all keys.</param>
internal sealed record SourcePrimary(SourceAddress Address, string Slots)
{
    private readonly BitArray _owned = ParseSlots(Slots);

    /// <summary>Whether the source is a cluster, where a transaction is limited to one slot.</summary>
    public bool IsInCluster => Slots.Length > 0;

    /// <summary>Whether this primary provides the functions, of which each primary of a cluster has its own copy.</summary>
    public bool HasFunctions => _owned[0];

    public bool Owns(ReadOnlySpan<byte> key) => !IsInCluster || _owned[ClusterSlots.Of(key)];

    public bool Equals(SourcePrimary? other) => other is not null && (Address, Slots) == (other.Address, other.Slots);

    public override int GetHashCode() => HashCode.Combine(Address, Slots);

    private static BitArray ParseSlots(string ranges)
    {
        BitArray owned = new(ClusterSlots.Count, defaultValue: ranges.Length == 0);
        foreach (string range in ranges.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            int[] ends = [.. range.Split('-').Select(static end => int.Parse(end, CultureInfo.InvariantCulture))];
            for (int slot = ends[0]; slot <= ends[^1]; slot++)
                owned[slot] = true;
        }

        return owned;
    }
}

/// <summary>One node's view of a Redis Cluster. Immutable.</summary>
/// <param name="Primaries">The primaries that have slots, in a stable order.</param>
/// <param name="Nodes">All nodes, with the replicas.</param>
/// <param name="IsResharding">Whether the node is importing or exporting a slot.</param>
internal sealed record ClusterMap(SourcePrimary[] Primaries, SourceAddress[] Nodes, bool IsResharding)
{
    private const int FirstSlotField = 8;

    /// <summary>The nodes without slots that have not been declared failed, which are those that can be promoted.</summary>
    public SourceAddress[] Standbys { get; private init; } = [];

    /// <summary>Whether the node that was asked has slots itself.</summary>
    public bool ServesSlots { get; private init; }

    public static async Task<ClusterMap> ReadAsync(SourceConnection connection, bool usesTls, CancellationToken cancellation) =>
        Parse((await connection.CallAsync(["CLUSTER", "NODES"], cancellation).ConfigureAwait(false)).Text, connection.Address, usesTls);

    /// <summary>Parses a reply to <c>CLUSTER NODES</c>.</summary>
    /// <param name="text">The reply.</param>
    /// <param name="asked">The node that replied, which does not know its own address until it has met another.</param>
    /// <param name="usesTls">Whether to prefer host names to addresses, because certificates usually have names.</param>
    public static ClusterMap Parse(string text, SourceAddress asked, bool usesTls)
    {
        List<SourcePrimary> primaries = [];
        List<SourceAddress> nodes = [];
        List<SourceAddress> standbys = [];
        bool isResharding = false;
        bool servesSlots = false;
        foreach (string[] fields in text.Split('\n', StringSplitOptions.TrimEntries).Select(static line => line.Split(' ')))
        {
            if (fields.Length < FirstSlotField)
                continue;

            // The second field is ip:port@bus-port[,hostname[,other=value]...].
            string[] names = fields[1].Split(',');
            string endpoint = names[0].Split('@')[0];
            int colon = endpoint.LastIndexOf(':');
            string host = usesTls && names is [_, { Length: > 0 } name, ..] ? name : colon > 0 ? endpoint[..colon] : asked.Host;
            SourceAddress address = new(host, int.Parse(endpoint.AsSpan(colon + 1), CultureInfo.InvariantCulture));
            string[] ranges = [.. fields.Skip(FirstSlotField).Where(static range => !range.StartsWith('['))];
            isResharding |= FirstSlotField + ranges.Length < fields.Length;
            if (address.Port != 0)
                nodes.Add(address);
            if (ranges.Length > 0)
                primaries.Add(new SourcePrimary(address, string.Join(' ', ranges)));

            string[] flags = fields[2].Split(',');
            servesSlots |= ranges.Length > 0 && flags.Contains("myself");
            if (ranges.Length == 0 && address.Port != 0 && !flags.Contains("fail"))
                standbys.Add(address);
        }

        return new ClusterMap([.. primaries.OrderBy(static primary => primary.Slots, StringComparer.Ordinal)], [.. nodes], isResharding)
        {
            Standbys = [.. standbys],
            ServesSlots = servesSlots,
        };
    }
}
