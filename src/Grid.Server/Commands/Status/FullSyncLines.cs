using Grid.Client.Contracts.Operator;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Status;

/// <summary>Sums up the steps of the shards' last full syncs.</summary>
internal static class FullSyncLines
{
    /// <summary>Returns one line for each step, or none before a snapshot is complete.</summary>
    public static string[] Of(ClusterStatus status)
    {
        ShardStatus[] synced = [.. status.Shards.Where(HasCurrentSnapshot)];
        if (synced.Length == 0)
            return [];
        SyncWindowStatus[] windows = [.. synced.Select(static shard => shard.Window!)];
        LinkStatus[] links = [.. synced.SelectMany(static shard => shard.Links.Where(link => shard.Window!.Members.Contains(link.Silo)))];
        long rawBytes = windows.Sum(static window => window.RawBytes * window.Members.Count);
        long wireBytes = windows.Sum(static window => window.WireBytes * window.Members.Count);
        long savedPercent = Math.Max(0, 100 * (rawBytes - wireBytes) / Math.Max(1, rawBytes));
        int handedOff = links.Count(static link => link.Channel == "shared_link");
        return
        [
            $"  Sync window:     open for at most {Amounts.Count(windows.Max(static window => window.OpenMs))} ms",
            $"  Snapshot stream: {Amounts.Bytes(rawBytes)} sent as {Amounts.Bytes(wireBytes)}, {savedPercent}% saved",
            $"  Command stream:  {Amounts.Count(links.Sum(static link => link.StreamedMutations))} mutations during the syncs",
            $"  Handoff:         {handedOff} of {links.Length} replicas are on the shared link",
        ];
    }

    /// <summary>While a replica waits for the next snapshot, the shard's window still describes an earlier sync.</summary>
    private static bool HasCurrentSnapshot(ShardStatus shard) =>
        shard.Window?.RawBytes > 0 && !shard.Links.Any(static link => link.Phase is "Waiting" or "Leaving");
}
