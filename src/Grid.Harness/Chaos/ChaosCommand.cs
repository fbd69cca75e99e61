using System.CommandLine;
using System.Globalization;
using Grid.Client;
using Grid.Harness.Chaos.Faults;
using Grid.Harness.Chaos.Measure;
using Grid.Harness.Networks;
using Grid.Harness.Processes;
using Grid.Server;
using Grid.Server.Terminals;
using Grid.Silo;

namespace Grid.Harness.Chaos;

/// <summary>
/// <c>grid chaos</c>: the parent process creates the network and reruns the command in the clients' namespace. It removes the network
/// however the child exits.
/// </summary>
internal static class ChaosCommand
{
    public static Command Create()
    {
        ChaosOptions defaults = new() { Folder = "" };
        RoundPlan round = new();
        Option<double> seconds = new("--seconds", "-t") { Description = "The duration of fault injection per round, in seconds.", DefaultValueFactory = _ => round.Time.TotalSeconds };
        Option<int> rounds = new("--rounds") { Description = "The number of rounds. Each uses its own keys and the next seed, and ends by healing all faults and checking the results.", DefaultValueFactory = _ => 1 };
        Option<string?> plan = new("--plan") { Description = "An alternative to --rounds: a JSON array of rounds. Each can override seed, seconds, count, faults, overlap, durability and mustLose.", HelpName = "FILE" };
        Option<int?> seed = new("--seed") { Description = "The random seed. Default: a new seed, which is printed." };
        Option<bool> overlap = new("--overlap") { Description = "Inject up to three faults at once, without waiting for the cluster to recover." };
        Option<FaultKind[]> faults = new("--faults") { Description = "The faults to inject. Default: all except Bridge, Rolling, PoisonEvent, Delay, PacketLoss and Stutter, KillMost only with --durability Persisted, and those of the database only with --database.", AllowMultipleArgumentsPerToken = true };
        Option<Durability> durability = new("--durability") { Description = "The durability of writes. Primary loses acknowledged writes, which the checker must detect with exit code 4.", DefaultValueFactory = _ => round.Durability };
        Option<int> silos = new("--silos") { Description = "The number of silos.", DefaultValueFactory = _ => defaults.Silos };
        Option<int> shards = new("--shards") { Description = "The number of shards.", DefaultValueFactory = _ => defaults.Shards };
        Option<int> zones = new("--zones")
        {
            Description = "The number of zones. Clients then read from the replicas in their zone, except with --messages. 0 means none.",
            DefaultValueFactory = _ => defaults.Zones,
        };
        Option<MetadataStore> provider = ProviderOption();
        Option<int> keys = new("--keys") { Description = "The number of keys that the clients contend for.", DefaultValueFactory = _ => defaults.Keys };
        Option<int> rate = new("--rate") { Description = "The recorded calls per second.", DefaultValueFactory = _ => defaults.Rate };
        Option<int> flood = new("--flood") { Description = "Additional writes per second, which are checked for loss but not recorded in histories.", DefaultValueFactory = _ => defaults.Flood };
        Option<int> messages = new("--messages")
        {
            Description = "Calls per second that publish numbered events to durable streams or enqueue numbered jobs. 0 disables them.",
            DefaultValueFactory = _ => defaults.Messages,
        };
        Option<bool> separate = new("--separate-application")
        {
            Description = "Run the consumers of --messages in an Orleans cluster of their own, which the same faults hit. Needs redis-server.",
        };
        Option<bool> embedded = new("--embedded")
        {
            Description = "Embed each silo in an application that reads the contended keys. A round fails if no replica answers a read.",
        };
        Option<bool> secure = new("--secure") { Description = "Use TLS and users. The load then leaves out the Redis port." };
        Option<int> database = new("--database")
        {
            Description = "Calls per second to keyspaces that have a private PostgreSQL server behind them, which faults also hit. 0 disables them.",
            DefaultValueFactory = _ => defaults.DatabaseCalls,
        };
        Option<int> faultsMax = new("--count") { Description = "End a round after this many faults. 0 means no limit.", DefaultValueFactory = _ => round.FaultsMax };
        Option<string[]> set = new("--set") { Description = "A setting for all silos.", HelpName = "SECTION:KEY=VALUE" };
        Option<string?> logs = new("--logs") { Description = "The directory for logs and evidence. Default: a temporary directory, which is kept if a check fails.", HelpName = "FOLDER" };
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        Option<string?> within = WithinOption();
        Command chaos = new("chaos", "Start a test cluster, kill, freeze and partition its silos under load, and check the clients' results. Exits with 4 if a check fails.")
        {
            seconds, rounds, plan, seed, overlap, faults, durability, provider, silos, shards, keys, rate, flood, messages, faultsMax,
            separate, embedded, zones, secure, database, set, logs, json, within, MeasureCommand.Create(),
        };
        silos.Limit(3, 9);
        shards.Limit(1, GridOptions.ShardCountMax);
        zones.Limit(0, 9);
        keys.Limit(1, 1_000_000);
        rate.Limit(1, 1_000_000);
        flood.Limit(0, 10_000_000);
        messages.Limit(0, 10_000);
        database.Limit(0, 100_000);
        chaos.SetAction(async (parsed, cancellation) =>
        {
            string? folder = parsed.GetValue(logs);
            RoundPlan first = round with
            {
                Seed = parsed.GetValue(seed) ?? Random.Shared.Next(1, 1_000_000),
                Time = RoundPlan.TimeOf(parsed.GetValue(seconds)),
                FaultsMax = parsed.GetValue(faultsMax),
                Overlap = parsed.GetValue(overlap),
                Durability = parsed.GetValue(durability),
                HasDatabase = parsed.GetValue(database) > 0,
                HasMessages = parsed.GetValue(messages) > 0,
            };
            if (parsed.GetValue(faults) is { Length: > 0 } chosen)
                first = first with { Faults = chosen };
            bool counted = parsed.GetResult(rounds) is { Implicit: false };
            ChaosOptions options = defaults with
            {
                Rounds = parsed.GetValue(plan) is { } file ? RoundsOf(file, first, counted) : RoundsOf(parsed.GetValue(rounds), first),
                Provider = parsed.GetValue(provider),
                Silos = parsed.GetValue(silos),
                Shards = parsed.GetValue(shards),
                Zones = parsed.GetValue(zones),
                Keys = parsed.GetValue(keys),
                Rate = parsed.GetValue(rate),
                Flood = parsed.GetValue(flood),
                Messages = parsed.GetValue(messages),
                HasSeparateApplication = parsed.GetValue(separate),
                IsEmbedded = parsed.GetValue(embedded),
                IsSecure = parsed.GetValue(secure),
                DatabaseCalls = parsed.GetValue(database),
                Settings = parsed.GetValue(set) ?? [],
                Folder = "",
            };
            if (options is { HasSeparateApplication: true, Messages: 0 })
                throw new CommandException(ExitCode.Usage, "--separate-application needs --messages.");
            if (options.IsEmbedded && options is not { Messages: 0, DatabaseCalls: 0, Provider: MetadataStore.Embedded })
                throw new CommandException(ExitCode.Usage, "--embedded excludes --messages, --database and --provider Redis.");
            if (options.HasSeparateApplication)
                RedisServer.Expect();
            return await RunWithinNetworkAsync(
                parsed.GetValue(within), options.Silos, options.Provider, folder, (network, logsGoTo, token) => RunAsync(network, options with { Folder = logsGoTo }, parsed.GetValue(json), token), cancellation);
        });
        return chaos;
    }

    private static IReadOnlyList<RoundPlan> RoundsOf(string file, RoundPlan standard, bool counted) =>
        counted ? throw new CommandException(ExitCode.Usage, "--plan and --rounds cannot be combined, because the plan lists the rounds.") : PlanFile.Read(file, standard);

    private static IReadOnlyList<RoundPlan> RoundsOf(int count, RoundPlan first) => count is < 1 or > PlanFile.RoundsMax
        ? throw new CommandException(ExitCode.Usage, string.Create(CultureInfo.InvariantCulture, $"--rounds is {count}; it must be from 1 to {PlanFile.RoundsMax}."))
        : [.. Enumerable.Range(0, count).Select(i => (first with { Seed = unchecked(first.Seed + i) }).Checked("the command line"))];

    private static async Task<int> RunAsync(ChaosNetwork network, ChaosOptions options, bool json, CancellationToken cancellation)
    {
        Terminal.Note(string.Create(CultureInfo.InvariantCulture, $"seed {options.Rounds[0].Seed}; logs in {options.Folder}"));
        IReadOnlyList<ChaosReport> reports = await new ChaosRun(network, options, Terminal.Note).RunAsync(cancellation);
        bool good = reports.All(static report => report.IsGood);
        if (json)
            Terminal.WriteJson(reports);
        else
            ChaosText.Show(reports);
        return good ? ExitCode.Done : ExitCode.No;
    }

    /// <summary>Creates the option that selects the metadata store.</summary>
    public static Option<MetadataStore> ProviderOption()
    {
        Option<MetadataStore> provider = new("--provider") { Description = "The metadata store: Embedded, on the silos, or Redis, a redis-server that the run starts.", DefaultValueFactory = static _ => MetadataStore.Embedded };
        provider.AcceptOnlyFromAmong(nameof(MetadataStore.Embedded), nameof(MetadataStore.Redis));
        return provider;
    }

    /// <summary>Creates the hidden option that passes the network's name to the child process.</summary>
    public static Option<string?> WithinOption() => new("--within") { Hidden = true };

    /// <summary>Runs an action in the clients' namespace of a new network.</summary>
    /// <param name="within">The network's name in the child process, or null in the parent.</param>
    /// <param name="silos">The number of silos.</param>
    /// <param name="provider">The metadata store.</param>
    /// <param name="logs">The value of <c>--logs</c>, or null for a temporary directory.</param>
    /// <param name="run">Receives the network and the log directory.</param>
    /// <param name="cancellation">Interrupts the run.</param>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunWithinNetworkAsync(
        string? within, int silos, MetadataStore provider, string? logs, Func<ChaosNetwork, string, CancellationToken, Task<int>> run, CancellationToken cancellation)
    {
        if (within is not null)
            return await OwnProgram.RunInnerAsync(token => RunErrors.ReportedAsync(() => RunFolder.WithLogsAsync(logs, folder => run(ChaosNetwork.Attach(within), folder, token), token)), cancellation);
        if (provider == MetadataStore.Redis)
            RedisServer.Expect();
        if (logs is not null)
            RunFolder.Make("--logs", logs);
        await using ChaosNetwork network = await ChaosNetwork.CreateAsync(silos);
        return await OwnProgram.RunAgainAsync(network.WithinClients, ["--within", network.Name], cancellation);
    }
}
