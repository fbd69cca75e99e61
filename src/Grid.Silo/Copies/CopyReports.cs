using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Layout;
using Grid.Replication.Primary;
using Grid.Silo.Contracts;

namespace Grid.Silo.Copies;

/// <summary>Builds the reports about this silo's copies.</summary>
internal static class CopyReports
{
    /// <summary>Returns the state of the silo's copy of a shard.</summary>
    public static CopyPoll Poll(CopyHost host, int shard)
    {
        HostedCopy? hosted = host.Find(shard);
        return hosted?.Use(copy => new CopyPoll(
            true,
            copy.Name.Silo,
            copy.Name.CopyId,
            (int)copy.State,
            copy.Position.Epoch,
            copy.Position.Offset,
            copy.EpochSeen,
            hosted.Primary is { IsDown: false },
            hosted.Surrendered?.Epoch ?? 0,
            hosted.Surrendered?.Receiver.Silo ?? "",
            hosted.Surrendered?.Receiver.CopyId ?? Guid.Empty,
            copy.Store.Entries,
            copy.Log.EndOffset - copy.Applied,
            copy.RecordVersionSeen)
        {
            DiskCopyId = copy.RestoredFrom?.CopyId ?? Guid.Empty,
            Flaw = copy.RestoredFrom?.Flaw,
            Lineage = copy.Lineage,
        }) ?? CopyPoll.None(host.Silo);
    }

    /// <summary>Returns the placement of the shards whose primaries are on this silo.</summary>
    /// <param name="host">The copies.</param>
    /// <param name="memory">Measures the copies, or null to leave out their sizes.</param>
    public static SiloPlaces Places(CopyHost host, DataMemory? memory = null)
    {
        List<PrimaryPlace> places = [];
        foreach (HostedCopy hosted in host.All)
        {
            if (hosted.Primary is { IsDown: false } primary)
                places.Add(hosted.Use(copy => PlaceOf(copy, primary, hosted.IsPinned, memory?.SizeOf(copy) ?? default)));
        }

        return new SiloPlaces(places)
        {
            Restored = CountRestored(host),
            SupportedFormatLevel = Formats.Operations.FormatLevels.Current,
            CapacityBytes = memory?.GetCapacityBytes() ?? 0,
            Spares = [.. host.All.Where(static hosted => hosted.IsSpare).Select(static hosted => hosted.Shard)],
        };
    }

    /// <summary>Counts the copies restored from disk.</summary>
    public static int CountRestored(CopyHost host) => host.All.Count(static hosted => hosted.Copy.RestoredFrom is not null);

    private static PrimaryPlace PlaceOf(ShardCopy copy, ShardPrimary primary, bool isPinned, CopySize size) => new(
        copy.Shard,
        primary.Epoch,
        [.. primary.Record.InSync.Select(member => member.Silo)],
        [.. primary.ViewLinks().Select(link => link.Silo)],
        primary.Wanted is { } wanted ? [.. wanted] : null,
        copy.Store.MemoryBytes,
        isPinned)
    {
        PlannedVersion = primary.Targets.MembershipVersion,
        Expected = primary.FindExpectedReplicas(),
        CopyBytes = size.Bytes,
        NonEvictableBytes = size.NonEvictableBytes,
    };
}
