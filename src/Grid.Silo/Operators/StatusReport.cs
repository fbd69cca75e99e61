using System.Globalization;
using Grid.Client.Contracts.Operator;
using Grid.Replication.Layout;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Grains;
using Grid.Silo.Membership;
using Grid.Silo.Records;
using Grid.Silo.Resources;
using Grid.Storage;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Silo.Operators;

/// <summary>Merges the silos' reports by shard and derives the warnings for operators.</summary>
internal static class StatusReport
{
    private const int NamedMax = 8;
    private static readonly TimeSpan ReportPeriod = TimeSpan.FromDays(1);

    /// <summary>Returns every shard in order, with its reported copies. If two copies claim to be primary, the higher epoch wins.</summary>
    public static List<ShardStatus> MergeShards(IReadOnlyCollection<SiloAnswer> answers, int shardCount)
    {
        ILookup<int, CopyStatus> copies = answers.SelectMany(answer => answer.Copies?.Copies ?? []).ToLookup(copy => copy.Shard);
        ILookup<int, (string Silo, PrimaryView View)> primaries = answers
            .SelectMany(answer => answer.Copies?.Primaries.Select(view => (answer.Silo, View: view)) ?? [])
            .ToLookup(primary => primary.View.Shard);
        return [.. Enumerable.Range(0, shardCount).Select(shard => Merge(shard, primaries[shard], copies[shard]))];
    }

    /// <summary>Returns the status of every silo that is not dead.</summary>
    public static List<SiloStatus> Silos(SiloMembership.View view, IReadOnlyCollection<SiloAnswer> answers)
    {
        Dictionary<string, SiloCopies?> bySilo = answers.ToDictionary(answer => answer.Silo, answer => answer.Copies);
        Standings standings = new([.. bySilo.Select(static silo => (silo.Value?.Facts ?? default).ToState() with { Silo = silo.Key })]);
        return [.. view.Members
            .Where(member => member.Status != Orleans.Runtime.SiloStatus.Dead)
            .Select(member => Silo(member, bySilo.GetValueOrDefault(member.SiloAddress.ToParsableString())))
            .Select(silo => WithStanding(silo, standings[silo.Address]))
            .Select(silo => silo.State == "Active" && !view.Data.Joined.Contains(silo.Address) ? silo with { State = "NoData" } : silo)
            .Select(silo => view.Suspended.Contains(silo.Address) ? silo with { State = "Suspended" } : silo)
            .OrderBy(silo => silo.Name, StringComparer.Ordinal)];
    }

    /// <summary>Returns a warning for each suspended silo that holds data.</summary>
    public static IEnumerable<string> Suspensions(SiloMembership.View view) => view.Data.Suspended.Select(static silo =>
        $"Silo {silo} is not responding and is suspended, so its copies are not shown. It resumes by itself once it responds again.");

    /// <summary>Returns the silo to read a shard from: a complete in-sync replica if possible, to spare the primary.</summary>
    public static string? BestToRead(ShardStatus shard) => shard.Copies
        .Where(copy => copy.State == nameof(Replication.Copies.CopyState.Complete) && (copy.IsPrimary || shard.InSync.Contains(copy.Silo)))
        .OrderBy(copy => copy.IsPrimary)
        .ThenByDescending(copy => copy.Applied)
        .Select(copy => copy.Silo)
        .FirstOrDefault();

    /// <summary>Returns the warnings about failures and weak settings, most important first.</summary>
    public static List<string> Warnings(GridOptions options, IReadOnlyList<string> promise, IReadOnlyCollection<SiloAnswer> answers, IReadOnlyCollection<ShardStatus> shards)
    {
        List<string> warnings = [.. answers.Select(static answer => answer.Copies?.RecordsProblem).OfType<string>().Distinct().Take(NamedMax).Select(static problem => $"The cluster metadata has a problem: {problem.TrimEnd('.')}.")];
        int lost = shards.Count(shard => shard.Lost);
        if (lost > 0 && answers.Any(static answer => answer.Copies?.Disk is not null))
        {
            warnings.Add($"The latest writes of {lost} of {shards.Count} shards are lost, because no disk has an intact, in-sync copy. " +
                "Start all silos, and then run 'grid shard accept-loss all' to continue with the best copies on their disks.");
        }
        else if (lost > 0)
        {
            warnings.Add($"The data of {lost} of {shards.Count} shards is lost: every silo with an in-sync copy has stopped, " +
                "and starting silos does not recover it. " +
                "Run 'grid shard accept-loss all' to continue with the remaining copies, or with empty shards.");
        }

        foreach (ShardStatus shard in shards.Where(shard => shard.Primary is null).Take(NamedMax))
            warnings.Add($"Shard {shard.Shard} has no primary: {shard.Problem?.TrimEnd('.')}.");
        int without = shards.Count(shard => shard.Primary is null);
        if (without > NamedMax)
            warnings.Add($"{without - NamedMax} more shards have no primary.");
        foreach (SiloAnswer silent in answers.Where(answer => answer.Copies is null))
            warnings.Add($"Silo {silent.Silo} did not respond, so its copies are not shown.");
        foreach (SiloAnswer failing in answers.Where(static answer => answer.Copies?.Disk?.Trouble is not null).Take(NamedMax))
            warnings.Add($"Silo {failing.Silo} cannot write to its disk: {failing.Copies!.Disk!.Trouble!.TrimEnd('.')}. Its copies continue in memory, and writes that require persistence are rejected unless it is demoted. It recovers automatically when the disk works again.");
        foreach (SiloAnswer full in answers.Where(static answer => answer.Copies is { MemoryBytesMax: > 0 } copies && MemoryBudget.IsFull(copies.MemoryBytes, copies.MemoryBytesMax)).Take(NamedMax))
            warnings.Add($"The data of silo {full.Silo} uses {full.Copies!.MemoryBytes >> 20} MiB of the {full.Copies.MemoryBytesMax >> 20} MiB that are allowed (Grid:MemoryMax) or available. If there is nothing to evict, writes that need memory are rejected. Add silos, give them more memory, or delete entries.");
        warnings.AddRange(answers.Select(DemotionWarning).OfType<string>());
        warnings.AddRange(ResourceWarnings(answers)
            .GroupBy(static warning => warning.Check)
            .SelectMany(static same => same.Take(NamedMax))
            .Select(static warning => $"{warning.Problem} {warning.Remedy}"));
        warnings.AddRange((BackingStoreReport.Merge(answers) ?? []).SelectMany(BackingStoreReport.Warnings).Take(NamedMax));
        Name(warnings, shards.Where(shard => shard.Copies.Any(copy => copy.Faulted)), "a replica that received three corrupt payloads in a row and now requests uncompressed ones; check that silo's log, memory and network");
        Name(warnings, shards.Where(shard => shard.Laggards.Count > 0), "a replica that cannot keep up with the writes and exceeded Grid:SyncPinBytesMax; raise that setting, or give its silo more bandwidth and CPU");
        if (IsDevelopmentSilo(options, answers))
            warnings.Add(ClusterStatus.DevelopmentNote);
        else
            AddCopyWarnings(warnings, options, answers, shards);
        warnings.AddRange(promise);
        if (options.Profile == GridProfile.None && ProfileNotice.AreOnSeveralMachines(answers.Select(static answer => answer.Silo)))
            warnings.Add(ProfileNotice.Text);
        return warnings;
    }

    /// <summary>Returns the warnings about the resources of silos and keyspaces, errors first.</summary>
    public static ResourceWarning[] ResourceWarnings(IReadOnlyCollection<SiloAnswer> answers) =>
    [
        .. answers.SelectMany(static answer => answer.Copies?.ResourceWarnings ?? [])
            .Concat(LimitCensus.Merge(answers.SelectMany(static answer => answer.Copies?.Limited ?? [])).SelectMany(ResourceRules.Check))
            .Distinct()
            .OrderByDescending(static warning => warning.IsError),
    ];

    /// <summary>Returns a warning if the metadata store lost data in the last day, because it may do so again.</summary>
    public static IEnumerable<string> Losses(ClusterState? state, DateTimeOffset now)
    {
        if (state is { LostUnixMs: > 0 } && DateTimeOffset.FromUnixTimeMilliseconds(state.LostUnixMs) is var lost && now - lost < ReportPeriod)
            yield return string.Create(CultureInfo.InvariantCulture, $"The metadata store lost the cluster metadata at {lost:yyyy-MM-dd HH:mm:ss} UTC, and the silos restored what they knew. The store evicts keys, was emptied while silos were running, or restarted empty; next time, shards may be lost. Use a durable store (Redis: maxmemory-policy noeviction, appendonly yes; embedded clustering: Grid:DataDirectory).");
    }

    private static bool IsDevelopmentSilo(GridOptions options, IReadOnlyCollection<SiloAnswer> answers) =>
        options is { Profile: GridProfile.None, MinInSync: 0, Replicas: > 0 }
        && answers.Count == 1
        && answers.First().Copies is not { Facts.IsDataless: true }
        && ProfileNotice.RemoteAddressOf(answers.First().Silo) is null;

    private static void AddCopyWarnings(
        List<string> warnings, GridOptions options, IReadOnlyCollection<SiloAnswer> answers, IReadOnlyCollection<ShardStatus> shards)
    {
        int silos = answers.Count(static answer => answer.Copies is not { Facts.IsDataless: true });
        int wanted = options.Replicas + 1;
        string size = (silos == 1 ? "one silo" : $"{silos} silos") + (silos < answers.Count ? " with data" : "");
        IEnumerable<ShardStatus> underReplicated = shards.Where(shard => shard.Primary is not null && shard.InSync.Count < wanted);
        if (silos < wanted)
            warnings.Add($"Each shard should have {wanted} copies, but the cluster has {size}, so a failure can lose data. Add silos.");
        else
            Name(warnings, underReplicated, $"fewer than the target of {wanted} in-sync copies");
        if (options is { MinInSync: 0, Replicas: > 0, Profile: not GridProfile.Cache })
            warnings.Add("Grid:MinInSync is 0: while the primary is a shard's only in-sync copy, acknowledged writes are lost if it fails.");
        if (options.Replicas == 0)
            warnings.Add("Grid:Replicas is 0: losing a silo loses its shards.");
    }

    private static string? DemotionWarning(SiloAnswer answer) => answer.Copies?.Facts.Slowness?.DescribeDemotion() is { } reason
        ? $"Silo {answer.Silo} is demoted because {reason}. Until it has recovered, writes can have one copy fewer."
        : null;

    private static ShardStatus Merge(int shard, IEnumerable<(string Silo, PrimaryView View)> primaries, IEnumerable<CopyStatus> copies)
    {
        ShardStatus status = new()
        {
            Shard = shard,
            Copies = [.. copies.OrderByDescending(copy => copy.IsPrimary).ThenBy(copy => copy.Silo, StringComparer.Ordinal)],
        };
        if (primaries.OrderByDescending(primary => primary.View.Epoch).FirstOrDefault() is not { View: { } view } current)
            return status;
        return status with
        {
            Epoch = view.Epoch,
            Primary = current.Silo,
            LogEnd = view.LogEnd,
            Committed = view.Committed,
            InSync = view.InSync,
            Links = view.Links,
            LastWindow = view.LastWindow,
            Window = view.Window,
            Laggards = view.Laggards,
            Wanted = view.Wanted,
            Pinned = view.Pinned,
            CopyBytes = view.CopyBytes,
            NonEvictableBytes = view.NonEvictableBytes,
        };
    }

    private static SiloStatus Silo(ClusterMember member, SiloCopies? copies) => new()
    {
        Address = member.SiloAddress.ToParsableString(),
        Name = member.Name,
        State = member.Status.ToString(),
        DataBytes = copies?.Copies.Sum(copy => copy.DataBytes) ?? 0,
        Primaries = copies?.Copies.Count(copy => copy.IsPrimary) ?? 0,
        Replicas = copies?.Copies.Count(copy => !copy.IsPrimary) ?? 0,
        Zone = copies?.Facts.Zone ?? "",
        Weight = copies?.Facts.Weight ?? 0,
        DemotionReason = copies?.Facts.Slowness?.DescribeDemotion(),
        Disk = copies?.Disk,
        CertificateExpiresAt = copies?.CertificateExpiresAt,
        MemoryBytes = copies?.MemoryBytes ?? 0,
        MemoryBytesMax = copies?.MemoryBytesMax ?? 0,
        CapacityBytes = copies?.CapacityBytes ?? 0,
        HeapLimitBytes = copies?.HeapLimitBytes ?? 0,
        UnsavedEntries = copies?.BackingStores?.Sum(static store => store.UnsavedEntries),
    };

    private static SiloStatus WithStanding(SiloStatus silo, Standing standing) =>
        silo with { Draining = standing.State.IsDrained || standing.State.IsLeaving, IsVacating = standing.IsVacating };

    private static void Name(List<string> warnings, IEnumerable<ShardStatus> shards, string what)
    {
        int[] numbers = [.. shards.Select(shard => shard.Shard)];
        if (numbers.Length == 0)
            return;
        string named = string.Join(", ", numbers.Take(NamedMax)) + (numbers.Length > NamedMax ? " ..." : "");
        warnings.Add($"{numbers.Length} of the shards ({named}) have {what}.");
    }
}
