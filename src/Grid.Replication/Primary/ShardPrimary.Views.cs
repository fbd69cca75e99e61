using Grid.Replication.CommandStream;

namespace Grid.Replication.Primary;

/// <content>Reports status for operators.</content>
public sealed partial class ShardPrimary
{
    /// <summary>Returns the current status of each link.</summary>
    public LinkView[] ViewLinks() => [.. _links.Select(View)];

    /// <summary>Returns the largest number of mutations that an online replica lacks.</summary>
    internal long FindMaxLag()
    {
        long lag = 0;
        foreach (PrimaryLink link in _links)
        {
            if (link.Phase == LinkPhase.Online)
                lag = Math.Max(lag, LogEnd - LastHeld(link));
        }

        return lag;
    }

    private LinkView View(PrimaryLink link) => new(
        link.Silo,
        link.Phase,
        link.DualChannel,
        link.Packer is not null,
        link.Packer?.RawBytes ?? 0,
        link.Packer?.WireBytes ?? 0,
        link.Packer?.IsBackingOff ?? false,
        link.Acknowledged,
        LogEnd - LastHeld(link),
        _copy.Log.BytesFrom(LastHeld(link) + 1),
        link.Pins ? _copy.Log.BytesFrom(link.NextOffset) : 0,
        _retention.BudgetOf(link.Silo),
        link.KeptBytes,
        _retention.Laggards.Contains(link.Silo))
    {
        Codec = link.Packer?.Codec,
        IsShared = link.Handoff.Step == HandoffStep.Done,
        StreamedMutations = link.Handoff.StreamedMutations,
    };

    /// <summary>Returns the replica's acknowledged offset, clamped to the start of the log.</summary>
    private long LastHeld(PrimaryLink link) => Math.Max(link.Acknowledged, _copy.Log.FirstOffset - 1);
}
