using System.Globalization;
using System.Text.Json;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Networks;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>
/// Runs all rounds in one <c>grid chaos</c> plan, because starting five silos takes longer than a round. The round that must lose data is
/// not first, because a silo that has just started or stalled during startup is never declared dead. For a long run, set GRID_CHAOS_SECONDS
/// (the length of each round with all fault kinds), GRID_CHAOS_ROUNDS (the number of such rounds without overlap) and GRID_CHAOS_SEED, and
/// extend the hang timeout (-p:VSTestBlameHangTimeout=10h).
/// </summary>
public sealed class ChaosRounds : IAsyncLifetime
{
    public const int Split = 0;
    public const int LostWrites = 1;
    public const int Overlap = 2;

    /// <summary>The first round with all kinds of faults. All later rounds have them too.</summary>
    public const int AllKinds = 3;

    /// <summary>
    /// A load that leaves five silos on a small machine enough CPU time to handle faults. Few keys make the calls contend.
    /// </summary>
    private static readonly string[] Load = ["--rate", "600", "--keys", "60", "--shards", "16"];

    /// <summary>
    /// A fixed seed. Its overlapping faults combine silo exits with freezes and partitions, but never two faults that would each leave a
    /// shard with only one copy.
    /// </summary>
    private const int Seed = 332_947;

    private string? _problem;
    private CommandOutcome? _outcome;

    /// <summary>The number of planned rounds.</summary>
    public int Count { get; private set; }

    public async ValueTask InitializeAsync()
    {
        int seconds = Setting("GRID_CHAOS_SECONDS", 15), many = Setting("GRID_CHAOS_ROUNDS", 1), seed = Setting("GRID_CHAOS_SEED", Seed);
        object[] plan =
        [
            // These two rounds end by fault count. The default limit is a minute, which a starved machine may need for a single fault.
            new { faults = (string[])["Split"], count = 2, seconds = 300, seed = 3 },
            new { mustLose = true, durability = "Primary", faults = (string[])["Isolate"], count = 4, seconds = 300, seed = 221_894 },
            new { overlap = true, seconds, seed },
            .. Enumerable.Range(0, many).Select(i => new { seconds, seed = seed + i }),
        ];
        Count = plan.Length;
        _problem = await NetworkNamespace.FindProblemAsync();
        if (_problem is not null)
            return;
        Assert.True(RedisServer.IsInstalled, "This test needs redis-server: apt-get install redis-server lz4");

        // Stay below the hang timeout, which would end the run without diagnostics.
        await RunAsync(plan, limit: TimeSpan.FromMinutes(5) + ((many + 1) * TimeSpan.FromSeconds(seconds + 60)));
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    /// <summary>Returns a round's report. A failed round ends the run, which fails its own test and those of all later rounds.</summary>
    public JsonElement Of(int round)
    {
        if (_problem is not null)
            Assert.Skip($"This test needs network namespaces: {_problem}.");
        JsonElement[] reports = [.. _outcome!.Expect(_outcome.ExitCode == ExitCode.No ? ExitCode.No : ExitCode.Done).Json.EnumerateArray()];
        Assert.True(round < reports.Length, $"The run ended before round {round}:\n{_outcome.Output}\n{_outcome.Errors}");
        return reports[round];
    }

    private async Task RunAsync(object[] plan, TimeSpan limit)
    {
        using TemporaryDirectory home = new();
        string file = Path.Combine(home.Sub("chaos"), "plan.json");
        await File.WriteAllTextAsync(file, JsonSerializer.Serialize(plan), TestContext.Current.CancellationToken);
        _outcome = await ChaosProcess.RunAsync(home.Sub("chaos"), limit, ["--json", "--plan", file, .. Load]);
    }

    private static int Setting(string name, int standard) =>
        int.TryParse(Environment.GetEnvironmentVariable(name), NumberStyles.None, CultureInfo.InvariantCulture, out int value) ? value : standard;
}
