using System.Diagnostics;
using System.Globalization;
using Grid.Admin;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Commands.BackingStores;
using Grid.Server.Formatting;
using Grid.Server.Terminals;
using Grid.Storage;
using Spectre.Console;
using Spectre.Console.Rendering;
using SiloStatus = Grid.Client.Contracts.Operator.SiloStatus;

namespace Grid.Server.Commands.Status;

/// <summary>Renders the cluster status. Keeps the previous sample to compute sync rates.</summary>
internal sealed class StatusView(bool all)
{
    private const int ShardsShownMax = 64;
    private const int DecisionsShownMax = 4;
    private const int ShardsNamedMax = 8;

    private Dictionary<(int Shard, string Silo), Progress> _before = [];
    private Dictionary<(int Shard, string Silo), Progress> _now = [];

    /// <summary>Returns whether any copy is receiving a snapshot.</summary>
    public static bool IsSyncing(ClusterStatus status) => status.Shards.SelectMany(shard => shard.Copies).Any(copy => copy.State == "Loading" || copy.LoadedRawBytes > 0);

    /// <summary>Records a status sample.</summary>
    public void Observe(ClusterStatus status, long timestamp)
    {
        _before = _now;
        _now = status.Shards.SelectMany(shard => shard.Copies).ToDictionary(copy => (copy.Shard, copy.Silo), copy => new Progress(timestamp, copy.LoadedRawBytes, copy.LoadedWireBytes));
    }

    /// <summary>Renders the complete status.</summary>
    public IRenderable Render(ClusterStatus status)
    {
        Dictionary<string, string> names = status.Silos.ToDictionary(silo => silo.Address, silo => silo.Name);
        List<IRenderable> parts = [Silos(status)];
        ShardStatus[] shown = [.. status.Shards.Where(shard => all || status.Shards.Count <= ShardsShownMax || !IsWell(shard, status.Replicas))];
        if (shown.Length > 0)
            parts.Add(Shards(shown, status.Replicas, names));
        if (status.Limited is { Count: > 0 } limited)
            parts.Add(Limited(limited, "Keyspace with settings"));
        if (LeasedCacheView.Render(status.Limited ?? []) is { } caches)
            parts.Add(caches);
        if (status.BackingStores is { Count: > 0 } stores)
            parts.Add(BackingStoreView.Render(stores));
        parts.Add(new Markup(Markup.Escape(Summary(status))));
        if (LastWindows(status, names) is { Length: > 0 } decided)
            parts.Add(new Markup(Markup.Escape($"Last full syncs: {decided}.")));
        parts.AddRange(FullSyncLines.Of(status).Select(static line => new Text(line)));
        if (status.Rebalance is { } rebalance)
            parts.Add(new Markup(Markup.Escape(Rebalance(rebalance))));
        if (status.Rebalance?.Affinity is { } affinity)
            parts.Add(new Markup(Markup.Escape(Affinity(names.GetValueOrDefault(affinity, affinity)))));
        if (RecordsLine.Of(status) is { } records)
            parts.Add(new Markup(records.Severity switch { RecordsLine.Good => Markup.Escape(records.Text), RecordsLine.Warn => $"[yellow]{Markup.Escape(records.Text)}[/]", _ => $"[red]{Markup.Escape(records.Text)}[/]" }));
        parts.AddRange(status.Warnings.Select(warning => new Markup($"[yellow]! {Markup.Escape(warning)}[/]")));
        return new Rows(parts);
    }

    /// <summary>Returns whether the shard has a primary and the desired number of in-sync copies.</summary>
    public static bool IsWell(ShardStatus shard, int replicas) => shard.Primary is not null && shard.InSync.Count > replicas;

    private static Table Silos(ClusterStatus status)
    {
        Table table = new Table().Border(TableBorder.Simple).AddColumns("Silo", "Address", "State");
        bool zones = status.Silos.Any(silo => silo.Zone.Length > 0);
        if (zones)
            table.AddColumn("Zone");
        bool disks = status.Silos.Any(static silo => silo.Disk is not null);
        bool bounds = status.Silos.Any(static silo => silo.MemoryBytesMax > 0);
        foreach (string number in (string[])["Primaries", "Replicas", "Data", .. bounds ? (string[])["Memory"] : [], .. disks ? (string[])["On disk"] : []])
            table.AddColumn(new TableColumn(number).RightAligned());
        foreach (SiloStatus silo in status.Silos)
        {
            string[] row =
            [
                Markup.Escape(silo.Name),
                Markup.Escape(SiloNames.Endpoint(silo.Address)),
                State(silo),
                .. zones ? (string[])[Markup.Escape(silo.Zone)] : [],
                silo.Primaries.ToString(CultureInfo.InvariantCulture),
                silo.Replicas.ToString(CultureInfo.InvariantCulture),
                Amounts.Bytes(silo.DataBytes),
                .. bounds ? (string[])[OfMemory(silo)] : [],
                .. disks ? (string[])[OnDisk(silo.Disk)] : [],
            ];
            table.AddRow(row);
        }

        return table;
    }

    private static string State(SiloStatus silo) => silo switch
    {
        { State: "Active", Draining: true } => "[yellow]Draining[/]",
        { State: "Active", DemotionReason: not null } => "[yellow]Demoted[/]",
        { State: "Active" } => "[green]Active[/]",
        { State: "NoData" } => "[green]Active, no data[/]",
        _ => $"[yellow]{Markup.Escape(silo.State)}[/]",
    };

    private static string OfMemory(SiloStatus silo)
    {
        if (silo.MemoryBytesMax == 0)
            return "no limit";
        string text = $"{Amounts.Bytes(silo.MemoryBytes)} of {Amounts.Bytes(silo.MemoryBytesMax)}";
        return MemoryBudget.IsFull(silo.MemoryBytes, silo.MemoryBytesMax) ? $"[red]{text}[/]" : text;
    }

    /// <summary>Renders the usage and limits of the keyspaces that have settings.</summary>
    public static Table Limited(IEnumerable<LimitedKeyspace> keyspaces, string heading)
    {
        Table table = new Table().Border(TableBorder.Simple).AddColumn(heading);
        foreach (string number in (string[])["Entries", "Bytes", "Evicted"])
            table.AddColumn(new TableColumn(number).RightAligned());
        table.AddColumns("Eviction", "Expiry", "Set by");
        foreach (LimitedKeyspace keyspace in keyspaces)
        {
            table.AddRow(
                Markup.Escape(keyspace.Name) + (keyspace.SingleShard ? " (single shard)" : "")
                    + (keyspace.LeasedCache is null ? "" : " (leased cache)"),
                Amounts.Count(keyspace.Entries) + (keyspace.EntriesMax > 0 ? $" of {Amounts.Count(keyspace.EntriesMax)}" : ""),
                Amounts.Bytes(keyspace.Bytes) + (keyspace.BytesMax > 0 ? $" of {Amounts.Bytes(keyspace.BytesMax)}" : ""),
                Amounts.Count(keyspace.Evicted),
                keyspace.Eviction,
                string.Join(", ", ((string?[])[keyspace.TimeToLive is { } time ? TimeText.Of(time) : null, keyspace.IdleTime is { } idle ? $"idle {TimeText.Of(idle)}" : null]).OfType<string>()),
                SetBy(keyspace));
        }

        return table;
    }

    /// <summary>Returns the source of a keyspace's settings, or an empty string if it has none.</summary>
    private static string SetBy(LimitedKeyspace keyspace) => keyspace switch
    {
        { SettingsVersion: > 0 } or { SingleShard: true, EntriesMax: 0, BytesMax: 0 } => "the cluster",
        { EntriesMax: 0, BytesMax: 0, Eviction: nameof(Client.KeyspaceEviction.None), TimeToLive: null, IdleTime: null, LeasedCache: null }
            => "",
        _ => "configuration",
    };

    private static string OnDisk(DiskStatus? disk) => disk switch
    {
        null => "[yellow]no[/]",
        { Trouble: not null } => "[red]failing[/]",
        { CopiesMissing: > 0 } => string.Create(CultureInfo.InvariantCulture, $"[yellow]{disk.CopiesMissing} pending[/]"),
        _ => disk.UsedBytes is { } used ? Amounts.Bytes(used) : "yes",
    };

    private static string Affinity(string silo) =>
        $"Silo {silo} attracts the primaries, because its Redis port receives most operations (Grid:PrimaryAffinity).";

    private static string Rebalance(RebalanceStatus rebalance)
    {
        if (rebalance.Left == 0)
        {
            return rebalance.State switch
            {
                "Paused" => "Rebalance: paused (Grid:Rebalance is false).",
                "Waiting" when rebalance.Reason is { } reason => $"Rebalance: waiting, because {reason}.",
                "Waiting" => "Rebalance: waiting after a cluster change.",
                _ => "Rebalance: nothing to move.",
            };
        }

        string remaining = rebalance.RemainingMs is { } ms ? string.Create(CultureInfo.InvariantCulture, $", about {Math.Max(1, ms / 1000)} s left") : "";
        return string.Create(CultureInfo.InvariantCulture,
            $"Rebalance: {rebalance.Left} shards to move, {rebalance.Moving} in progress, {rebalance.Done} done; " +
            $"{Amounts.Bytes(rebalance.BytesLeft)} to copy{remaining}.");
    }

    private Table Shards(IEnumerable<ShardStatus> shards, int replicas, Dictionary<string, string> names)
    {
        Table table = new Table().Border(TableBorder.Simple);
        table.AddColumn(new TableColumn("Shard").RightAligned());
        table.AddColumn(new TableColumn("Epoch").RightAligned());
        table.AddColumn("Primary");
        table.AddColumn(new TableColumn("Log end").RightAligned());
        table.AddColumn(new TableColumn("Committed").RightAligned());
        table.AddColumn(new TableColumn("Entries").RightAligned());
        table.AddColumn("In sync");
        table.AddColumn("Replicas");
        foreach (ShardStatus shard in shards)
        {
            string inSync = string.Create(CultureInfo.InvariantCulture, $"{shard.InSync.Count}/{replicas + 1}");
            table.AddRow(
                shard.Shard.ToString(CultureInfo.InvariantCulture),
                shard.Epoch.ToString(CultureInfo.InvariantCulture),
                shard.Primary is { } primary ? Markup.Escape(names.GetValueOrDefault(primary, primary)) + (shard.Pinned ? ", pinned" : "") :
                    $"[red]none: {Markup.Escape(shard.Problem ?? "unknown")}[/]",
                Amounts.Count(shard.LogEnd),
                Amounts.Count(shard.Committed),
                Amounts.Count(shard.Copies.Where(copy => copy.IsPrimary || shard.Primary is null).Select(copy => copy.Entries).DefaultIfEmpty().Max()),
                IsWell(shard, replicas) ? $"[green]{inSync}[/]" : $"[yellow]{inSync}[/]",
                string.Join("; ", shard.Copies.Where(copy => !copy.IsPrimary).Select(copy => Replica(copy, shard, names))));
        }

        return table;
    }

    private string Replica(CopyStatus copy, ShardStatus shard, Dictionary<string, string> names)
    {
        string text = Markup.Escape(names.GetValueOrDefault(copy.Silo, copy.Silo)) + (copy.Faulted ? " [red]faulted[/]" : "");
        if (copy.LoadedRawBytes > 0 || copy.State == "Loading")
            return $"{text} [yellow]syncing {Amounts.Count(copy.LoadedEntries)} entries, {Amounts.Bytes(copy.LoadedRawBytes)} ({Amounts.Bytes(copy.LoadedWireBytes)} on the wire){RateOf(copy)}; {Markup.Escape(SiloNames.InText(shard.LastWindow, silo => names.GetValueOrDefault(silo, silo)))}[/]";
        bool online = shard.InSync.Contains(copy.Silo);
        text += online ? " [green]online[/]" : $" [yellow]{Markup.Escape(copy.Phase.ToLowerInvariant())}[/]";
        text += string.Create(CultureInfo.InvariantCulture, $", lag {Math.Max(0, shard.LogEnd - copy.LogEnd)}");
        LinkStatus? link = shard.Links.FirstOrDefault(link => link.Silo == copy.Silo);
        if (link is { Phase: "Waiting" or "Leaving" })
            text += " [yellow]waiting for a snapshot[/]";
        if (link is { Phase: "Online" })
            text += $", {CompressionOf(link)}";
        return text;
    }

    private static string CompressionOf(LinkStatus link)
    {
        string codec = link.CompressesBulkOnly ? $"{link.Codec} for bulk writes" : link.Codec;
        if (link.BackingOff)
            return $"{codec} (paused: incompressible)";
        long savedPercent = 100 * (link.RawBytes - link.WireBytes) / Math.Max(1, link.RawBytes);
        return savedPercent > 0 ? $"{codec}, {savedPercent}% saved" : codec;
    }

    private string RateOf(CopyStatus copy)
    {
        if (!_before.TryGetValue((copy.Shard, copy.Silo), out Progress before) || !_now.TryGetValue((copy.Shard, copy.Silo), out Progress now) || now.RawBytes <= before.RawBytes)
            return "";
        return $", {Amounts.ByteRate(now.RawBytes - before.RawBytes, Stopwatch.GetElapsedTime(before.Timestamp, now.Timestamp))}";
    }

    private static string Summary(ClusterStatus status)
    {
        int served = status.Shards.Count(static shard => shard.Primary is not null);
        int underReplicated = served - status.Shards.Count(shard => IsWell(shard, status.Replicas));
        long entries = status.Shards.Sum(shard => shard.Copies.Where(copy => copy.IsPrimary).Sum(copy => copy.Entries));
        string online = served == status.Shards.Count ? "all online" : string.Create(CultureInfo.InvariantCulture, $"{served} online");
        if (underReplicated > 0)
            online += string.Create(CultureInfo.InvariantCulture, $", {underReplicated} under-replicated");
        string level = status.FormatLevel > 0 ? string.Create(CultureInfo.InvariantCulture, $" Format level {status.FormatLevel}.") : "";
        return string.Create(CultureInfo.InvariantCulture,
            $"{status.Shards.Count} shards, {online} ({status.Replicas + 1} copies per shard); {entries:N0} entries.{level}");
    }

    /// <summary>
    /// Summarizes the codecs chosen by the last sync windows: a count for the most common choice, and shard numbers for the others.
    /// </summary>
    private static string LastWindows(ClusterStatus status, Dictionary<string, string> names)
    {
        IGrouping<string, ShardStatus>[] decisions = [.. status.Shards
            .Where(static shard => shard.Window is not null)
            .GroupBy(shard => Decision(shard.Window!, names), StringComparer.Ordinal)
            .OrderByDescending(static group => group.Count())
            .ThenBy(static group => group.First().Shard)];
        IEnumerable<string> reported = decisions.Take(DecisionsShownMax).Select((group, i) => i == 0
            ? string.Create(CultureInfo.InvariantCulture, $"{group.Key} ({group.Count()} {(group.Count() == 1 ? "shard" : "shards")})")
            : $"{group.Key} ({(group.Count() == 1 ? "shard" : "shards")} {string.Join(", ", group.Take(ShardsNamedMax).Select(static shard => shard.Shard))}{(group.Count() > ShardsNamedMax ? " ..." : "")})");
        return string.Join("; ", reported) + (decisions.Length > DecisionsShownMax ? "; others, see --json" : "");
    }

    private static string Decision(SyncWindowStatus window, Dictionary<string, string> names)
    {
        if (window.Transport == "delta")
            return $"only the differences (delta sync), {Codec(window)}";
        string why = window switch
        {
            { SplitFrom: { } first } => $"split into {Codec(first)} for {Names(first.Members)} and {Codec(window)} for {Names(window.Members)}",
            { Reason: "compression_off" } => "uncompressed, compression is off",
            { Reason: "member_cannot_decode" } => $"uncompressed, {Names(window.CannotDecode)} cannot decode lz4",
            _ => $"{window.Codec}, supported by all members",
        };
        if (window is { Transport: { } transport, SingleChannel: { } single })
        {
            string cohort = window.SplitFrom is null ? string.Create(CultureInfo.InvariantCulture, $", cohort of {window.Members.Count}") : "";
            why += $"{cohort}, {transport}, {(single.Count == 0 ? "dual channel" : $"single channel for {Names(single)}")}";
        }

        return window.LeftForNext.Count == 0 ? why : $"{why}, {Names(window.LeftForNext)} deferred to the next sync";

        static string Codec(SyncWindowStatus snapshot) => snapshot.Codec == "none" ? "uncompressed" : snapshot.Codec;
        string Names(IEnumerable<string> silos) => string.Join(" and ", silos.Select(silo => names.GetValueOrDefault(silo, silo)));
    }

    private readonly record struct Progress(long Timestamp, long RawBytes, long WireBytes);
}
