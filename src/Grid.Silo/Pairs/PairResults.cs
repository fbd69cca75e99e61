using System.Runtime.InteropServices;
using Grid.Silo.Contracts;

namespace Grid.Silo.Pairs;

/// <summary>The replicas' responses to the items of one call. It is the reusable form of a <see cref="PairAnswer"/>.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class PairResults
{
    private readonly List<AcknowledgeCall> _acknowledgements = [];
    private readonly List<int> _absent = [];

    /// <inheritdoc cref="PairAnswer.Acknowledgements"/>
    public ReadOnlySpan<AcknowledgeCall> Acknowledgements => CollectionsMarshal.AsSpan(_acknowledgements);

    /// <inheritdoc cref="PairAnswer.Absent"/>
    public ReadOnlySpan<int> Absent => CollectionsMarshal.AsSpan(_absent);

    /// <summary>Adds an acknowledgement. They are cumulative, so it replaces the previous one if that is of the same shard.</summary>
    public void Add(in AcknowledgeCall acknowledgement)
    {
        if (Acknowledgements is [.., var last] && last.Shard == acknowledgement.Shard)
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

    public PairAnswer ToAnswer() => new([.. _acknowledgements], [.. _absent]) { TakesConnections = true };
}
