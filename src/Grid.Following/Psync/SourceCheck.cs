using Grid.Client.Contracts.Operator;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>Finds what a source uses that Grid cannot follow, from its statistics and a sample of its keys. Single use.</summary>
/// <param name="layout">The source.</param>
/// <param name="requestedMode">The operator's mode, or null to use PSYNC if the source has it.</param>
internal sealed class SourceCheck(SourceLayout layout, string? requestedMode)
{
    private const int SampledKeys = 1000;
    private const int AdvisedBacklogBytes = 64 << 20;

    private static readonly Version OldestVersion = new(6, 2);

    private readonly SortedSet<string> _problems = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _warnings = new(StringComparer.Ordinal);

    /// <summary>The mode that the link must use. It is known after the check.</summary>
    public string Mode { get; private set; } = requestedMode ?? SourceSettings.PsyncMode;

    public async Task<FollowCheck> RunAsync(CancellationToken cancellation)
    {
        string product = "";
        foreach (SourcePrimary primary in layout.Primaries)
        {
            using SourceConnection connection = await layout.ConnectAsync(primary, cancellation).ConfigureAwait(false);
            await layout.ConfirmAsync(connection, cancellation).ConfigureAwait(false);
            SourceInfo info = await SourceInfo.ReadAsync(connection, "all", cancellation).ConfigureAwait(false);
            product = info.Product;

            // A mistyped port can be this cluster's own, whose data the link would delete and then not find.
            if (info["grid_version"].Length > 0)
                return new FollowCheck { Problems = [$"{primary.Address} is a Grid's Redis port. To follow another Grid, use a grid:// URL."] };
            if (info.Version < OldestVersion)
                return new FollowCheck { Description = product, Problems = [$"{product} is too old. Grid follows Redis 6.2 or later, and Valkey."] };
            if (Mode == SourceSettings.PsyncMode)
                await CheckReplicationAsync(connection, info, cancellation).ConfigureAwait(false);
            if (Mode == SourceSettings.ScanMode)
                await CheckNotificationsAsync(connection, cancellation).ConfigureAwait(false);
            else
                await CheckWriteQuorumAsync(connection, info, cancellation).ConfigureAwait(false);
            CheckReplicasAreListed(primary, info);
            await CheckCommandsAsync(connection, info, cancellation).ConfigureAwait(false);
            foreach (int database in info.Databases)
                await CheckDatabaseAsync(connection, database, cancellation).ConfigureAwait(false);
            if (info.Modules.Any())
                _warnings.Add($"The source has the modules {string.Join(", ", info.Modules)}. Grid cannot follow their keys or writes.");
        }

        SourceAddress[] others = [.. layout.Settings.Seeds.Union(layout.Others).Except(layout.Primaries.Select(static one => one.Address))];
        IOException?[] failures = await Task.WhenAll(others.Select(other => TryOtherAsync(other, cancellation))).ConfigureAwait(false);
        foreach (IOException failure in failures.OfType<IOException>())
        {
            if (failure is SourceRefusedException)
                _problems.Add($"Grid could not follow a failover to another server of the source: {failure.Message}");
            else
                _warnings.Add($"Grid could not check another server of the source: {failure.Message}");
        }

        string shape = layout.Primaries[0].IsInCluster ? $"cluster of {layout.Primaries.Length} primaries" : "standalone";
        return new FollowCheck { Description = $"{product}, {shape}", Problems = [.. _problems], Warnings = [.. _warnings] };
    }

    /// <summary>Returns why the link could not use a server after its promotion, or null. Users are not replicated.</summary>
    private async Task<IOException?> TryOtherAsync(SourceAddress address, CancellationToken cancellation)
    {
        try
        {
            using SourceConnection other = await SourceConnection.OpenAsync(layout.Settings, address, cancellation).ConfigureAwait(false);
            other.DemandDataServer(await SourceInfo.ReadAsync(other, "default", cancellation).ConfigureAwait(false));
            if (Mode == SourceSettings.PsyncMode)
                await other.CallAsync(["REPLCONF", "capa", "psync2"], cancellation).ConfigureAwait(false);
            return null;
        }
        catch (IOException failure)
        {
            return failure;
        }
    }

    private void CheckReplicasAreListed(SourcePrimary primary, SourceInfo info)
    {
        if (!primary.IsInCluster && info.Replicas.Count(static replica => replica.CanBePromoted) > layout.Others.Length)
        {
            _warnings.Add($"{primary.Address} has replicas that --option {SourceSettings.NodesOption} does not list. Grid cannot notice " +
                "when one of them is promoted.");
        }
    }

    private async Task CheckWriteQuorumAsync(SourceConnection connection, SourceInfo info, CancellationToken cancellation)
    {
        if (!info.HasWriteQuorum)
            return;
        if (await WriteQuorum.ReadAsync(connection, cancellation).ConfigureAwait(false) is null)
        {
            _warnings.Add("The source has min-replicas-to-write, and Grid cannot read its value. If it is above 1, give the user " +
                "+config|get, or Grid can count as one of those replicas.");
        }

        ReplicaGuard guard = new();
        if (await guard.FindObstacleAsync(connection, info, isAttached: false, cancellation).ConfigureAwait(false) is { } found)
            _warnings.Add(found);
    }

    private async Task CheckReplicationAsync(SourceConnection connection, SourceInfo info, CancellationToken cancellation)
    {
        // Without arguments, PSYNC shows whether it exists, and starts nothing. Permissions are checked only for a valid command.
        RespReply psync = await connection.TryCallAsync(["PSYNC"], cancellation).ConfigureAwait(false);
        RespReply replconf = await connection.TryCallAsync(["REPLCONF", "capa", "psync2"], cancellation).ConfigureAwait(false);
        bool hasPsync = psync.Text.Contains("wrong number of arguments", StringComparison.Ordinal);
        if (hasPsync && !replconf.IsError)
        {
            if (ValkeyRelease.DescribeGap(info) is { } gap)
                _warnings.Add(gap);
            if (info.Number("repl_backlog_size") < AdvisedBacklogBytes)
            {
                _warnings.Add($"The source's repl-backlog-size is {info.Number("repl_backlog_size") / (double)(1 << 20):0.#} MiB. If more is " +
                    "written during an interruption, the link needs a full sync. Raise it to hold a minute of writes.");
            }
        }
        else if (requestedMode is null && !replconf.Text.StartsWith("NOPERM", StringComparison.Ordinal))
        {
            Mode = SourceSettings.ScanMode;
        }
        else
        {
            _problems.Add($"The source refuses replication: {(hasPsync ? replconf : psync).Text.TrimEnd('.', ' ')}. Give the user +psync and " +
                "+replconf, or add --option mode=scan.");
        }
    }

    private async Task CheckNotificationsAsync(SourceConnection connection, CancellationToken cancellation)
    {
        const string Advice = "Set notify-keyspace-events to AE at the source";
        _warnings.Add("Without PSYNC, Grid copies whole keys when they change. Transactions are not atomic in the copy, and some changes " +
            "arrive only with `grid follow verify` or the promotion, which compares all keys.");
        RespReply setting = await connection.TryCallAsync(["CONFIG", "GET", "notify-keyspace-events"], cancellation).ConfigureAwait(false);
        if (setting.Items is not [_, { Text: var flags }])
            _warnings.Add($"Grid cannot read the source's settings. {Advice}, or keys are copied only by comparisons.");
        else if (!flags.Contains('A', StringComparison.Ordinal) || !flags.AsSpan().ContainsAny('K', 'E'))
            _problems.Add($"The source does not notify all changes. {Advice}.");
    }

    /// <summary>Without PSYNC, only the types of keys matter, but the commands of modules also reveal types that a sample misses.</summary>
    private async Task CheckCommandsAsync(SourceConnection connection, SourceInfo info, CancellationToken cancellation)
    {
        foreach (string name in info.UsedCommands.Where(static name => !CommandTranslator.Supports(name.Split('|')[0])))
        {
            RespReply reply = await connection.TryCallAsync(["COMMAND", "INFO", name], cancellation).ConfigureAwait(false);
            if (reply.IsError)
            {
                _warnings.Add("Grid cannot check the source's commands, because it refuses COMMAND INFO.");
            }
            else if (reply.Items is [{ Items: [_, _, var flags, var firstKey, ..] }])
            {
                CheckCommand(name.Replace('|', ' ').ToUpperInvariant(), [.. flags.Items.Select(static flag => flag.Text)], firstKey.Number);
            }
        }
    }

    /// <summary>The link copies the keys of a write that Grid lacks, unless it names none, or they have a module's type.</summary>
    private void CheckCommand(string name, HashSet<string> flags, long firstKey)
    {
        if (!flags.Contains("write"))
            return;
        if ((firstKey > 0 || flags.Contains("movablekeys")) && !flags.Contains("module"))
        {
            _warnings.Add($"Clients have called {name}, which Grid lacks. The link copies the keys that it changes from the source, " +
                "but clients cannot call it after the promotion.");
            return;
        }

        // The statistics do not show the database.
        (layout.Settings.IsWholeServer ? _problems : _warnings).Add(
            $"Clients have called {name}, which Grid cannot apply. If they no longer do, run CONFIG RESETSTAT at the source.");
    }

    private async Task CheckDatabaseAsync(SourceConnection connection, int database, CancellationToken cancellation)
    {
        if (!layout.Settings.Databases.ContainsKey(database))
        {
            (layout.Settings.IsWholeServer ? _problems : _warnings)
                .Add($"Database {database} has keys, but no keyspace. To follow it, select databases with --keyspace NUMBER=KEYSPACE.");
            return;
        }

        if ((await connection.TryCallAsync(["SELECT", database], cancellation).ConfigureAwait(false)).IsError && database != 0)
            return;
        RespReply page = await connection.TryCallAsync(["SCAN", 0, "COUNT", SampledKeys], cancellation).ConfigureAwait(false);
        IReadOnlyList<RespReply> keys = page.IsError ? [] : page.Items[1].Items;
        foreach (RespReply key in keys)
            connection.Send("TYPE", key.Bytes);
        await connection.FlushAsync(cancellation).ConfigureAwait(false);
        HashSet<string> seen = ["none", "string", "hash", "list", "set", "zset", "stream"];
        foreach (RespReply key in keys)
        {
            if (await connection.ReadReplyAsync(cancellation).ConfigureAwait(false) is { IsError: false } type && seen.Add(type.Text))
                _problems.Add($"Key '{CommandException.Quote(key.Bytes)}' of database {database} has the type {type.Text}, which Grid lacks.");
            if (key.Bytes.Length == 0)
                _problems.Add($"Database {database} has an empty key, which Grid cannot store.");
        }
    }
}
