using Grid.Replication.CommandStream;
using Grid.Replication.Log;

namespace Grid.Replication.Primary;

/// <summary>Describes a primary's links for operators.</summary>
internal readonly struct LinkInspector(MutationLog log, LinkTable links, LogRetention retention)
{
    /// <summary>Returns the current status of each link.</summary>
    public LinkView[] ViewLinks() => [.. links.Select(View)];

    /// <summary>Returns the largest number of mutations that an online replica lacks.</summary>
    public long FindMaxLag()
    {
        long lag = 0;
        foreach (PrimaryLink link in links)
        {
            if (link.Phase == LinkPhase.Online)
                lag = Math.Max(lag, log.EndOffset - LastHeld(link));
        }

        return lag;
    }

    private LinkView View(PrimaryLink link) => new(
        link.Silo,
        link.Phase,
        link.DualChannel,
        link.Packer is not null,
        link.Compression.RawBytes,
        link.Compression.WireBytes,
        link.Packer?.IsBackingOff ?? false,
        link.Acknowledged,
        log.EndOffset - LastHeld(link),
        log.BytesFrom(LastHeld(link) + 1),
        link.Pins ? log.BytesFrom(link.NextOffset) : 0,
        retention.BudgetOf(link.Silo),
        link.KeptBytes,
        retention.Laggards.Contains(link.Silo))
    {
        Codec = link.Packer?.Codec,
        IsBulkOnly = link.Compression.IsBulkOnly,
        IsShared = link.Handoff.Step == HandoffStep.Done,
        StreamedMutations = link.Handoff.StreamedMutations,
    };

    /// <summary>Returns the replica's acknowledged offset, clamped to the start of the log.</summary>
    private long LastHeld(PrimaryLink link) => Math.Max(link.Acknowledged, log.FirstOffset - 1);
}
