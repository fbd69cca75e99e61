using System.Runtime.InteropServices;
using Grid.Replication.Links;

namespace Grid.Node.Pairs;

/// <summary>The replicas' responses to the items of one call.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class PairResults
{
    private readonly List<Acknowledgement> _acknowledgements = [];
    private readonly List<int> _absent = [];

    /// <summary>The newest acknowledgement of each replica. The silo's name is not transmitted, so the caller supplies it.</summary>
    public ReadOnlySpan<Acknowledgement> Acknowledgements => CollectionsMarshal.AsSpan(_acknowledgements);

    /// <summary>The shards that have no replica on the silo, so that their items were not processed.</summary>
    public ReadOnlySpan<int> Absent => CollectionsMarshal.AsSpan(_absent);

    /// <summary>Adds an acknowledgement. It replaces the previous one of the same shard, unless that reports reads.</summary>
    public void Add(in Acknowledgement acknowledgement)
    {
        if (Acknowledgements is [.., { Reads: null } last] && last.Shard == acknowledgement.Shard)
            _acknowledgements[^1] = acknowledgement;
        else
            _acknowledgements.Add(acknowledgement);
    }

    public void AddAbsent(int shard)
    {
        if (Absent is not [.., var last] || last != shard)
            _absent.Add(shard);
    }

    public void Clear()
    {
        _acknowledgements.Clear();
        _absent.Clear();
    }
}
