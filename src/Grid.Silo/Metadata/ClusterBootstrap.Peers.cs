using Grid.Formats.Operations;
using Grid.Silo.Contracts;
using Grid.Silo.Copies;
using Grid.Silo.Records;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Metadata;

/// <content>Asks the other silos before a bootstrap.</content>
internal sealed partial class ClusterBootstrap
{
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(2);

    /// <summary>The highest format level that all silos supported when they were last asked.</summary>
    private int _commonFormatLevel;

    /// <summary>
    /// Returns whether other silos may belong to a cluster that the store has lost. If they hold copies, withdraws the claim, whose shard
    /// count may differ from theirs.
    /// </summary>
    private async Task<bool> IsOfOthersAsync(StoredValue<ClusterState> state)
    {
        (string? lost, bool isHeld) = await WhyLostAsync();

        // Read again: another silo may have bootstrapped and started primaries since the first read.
        if (lost is null || (await _store.ReadAsync()).State.Bootstrapped)
        {
            _refusal = null;
            return lost is not null;
        }

        Refuse(lost);
        if (isHeld && state.State.IsClaimed)
            await _store.WriteAsync(state, new ClusterState());
        return true;
    }

    /// <summary>
    /// Returns the reason why a cluster without metadata is not new: another silo holds copies, or did not respond and might. The reason is
    /// null otherwise.
    /// </summary>
    private async Task<(string? Reason, bool IsHeld)> WhyLostAsync()
    {
        string[] others = [.. membership.Current.Data.Alive.Where(silo => silo != membership.Local)];
        SiloPlaces?[] answers = await Task.WhenAll(others.Select(AskPlacesAsync));
        _commonFormatLevel = answers.Select(static places => places?.SupportedFormatLevel ?? 0).Append(FormatLevels.Current).Min();
        int holder = Array.FindIndex(answers, static places => places?.Primaries.Count > 0);
        if (holder >= 0)
            return ($"the metadata store has no data for this cluster, but silo {SiloAddress.FromParsableString(others[holder]).Endpoint} hosts primaries: the store has lost the metadata, so this silo will not bootstrap a second cluster. The running silos restore what they know; if their version does not support this, restore the store", true);
        int withCopies = CopyReports.CountRestored(host) > 0 ? -1 : Array.FindIndex(answers, static places => places?.Restored > 0);
        if (withCopies >= 0)
            return ($"the metadata store has no data for this cluster, but silo {SiloAddress.FromParsableString(others[withCopies]).Endpoint} has shard copies on disk, so this silo will not bootstrap an empty cluster", true);
        int silent = Array.IndexOf(answers, null);
        return (silent < 0 ? null : $"the metadata store has no data for this cluster, and silo {SiloAddress.FromParsableString(others[silent]).Endpoint} has not reported whether it holds copies; bootstrap waits until it responds or is declared dead", false);
    }

    private Task<SiloPlaces?> AskPlacesAsync(string silo) =>
        services.GetRequiredService<IGridSiloServiceClient>().AskAsync(silo, static there => there.GetPlacesAsync(), AnswerTime, LogNoAnswer);
}
