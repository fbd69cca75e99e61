using System.Globalization;
using System.Text.Json;
using Grid.Cluster.Tests.Server;
using Grid.Harness.Networks;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Chaos;

/// <summary>
/// Runs all rounds in one <c>grid chaos</c> plan, because starting five silos takes longer than a round. For a long run, set
/// GRID_CHAOS_SECONDS (the length of each round with all fault kinds), GRID_CHAOS_ROUNDS (the number of such rounds without overlap) and
/// GRID_CHAOS_SEED, and extend the hang timeout (-p:VSTestBlameHangTimeout=10h).
/// </summary>
public sealed class ChaosRounds : IAsyncLifetime
{
    public const int Split = 0;
    public const int Overlap = 1;

    /// <summary>The first round with all kinds of faults. All later rounds have them too.</summary>
    public const int AllKinds = 2;

    /// <summary>A round that ends by fault count. The default limit is a minute, which a starved machine may need for one fault.</summary>
    internal static readonly object SplitRound = new { faults = (string[])["Split"], count = 2, seconds = 300, seed = 3 };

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
            SplitRound,
            new { overlap = true, seconds, seed },
            .. Enumerable.Range(0, many).Select(i => new { seconds, seed = seed + i }),
        ];
        Count = plan.Length;
        _problem = await NetworkNamespace.FindProblemAsync();
        if (_problem is not null)
            return;

        // Stay below the hang timeout, which would end the run without diagnostics.
        _outcome = await RunAsync(plan, limit: TimeSpan.FromMinutes(5) + ((many + 1) * TimeSpan.FromSeconds(seconds + 60)));
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    /// <summary>Returns a round's report. A failed round ends the run, which fails its own test and those of all later rounds.</summary>
    public JsonElement Of(int round)
    {
        if (_problem is not null)
            Assert.Skip($"This test needs network namespaces: {_problem}.");
        return ReportOf(_outcome!, round);
    }

    internal static JsonElement ReportOf(CommandOutcome outcome, int round)
    {
        JsonElement[] reports = [.. outcome.Expect(outcome.ExitCode == ExitCode.No ? ExitCode.No : ExitCode.Done).Json.EnumerateArray()];
        Assert.True(round < reports.Length, $"The run ended before round {round}:\n{outcome.Output}\n{outcome.Errors}");
        return reports[round];
    }

    internal static async Task<CommandOutcome> RunAsync(object[] plan, TimeSpan limit)
    {
        Assert.True(RedisServer.IsInstalled, "This test needs redis-server: apt-get install redis-server lz4");
        using TemporaryDirectory home = new();
        string file = Path.Combine(home.Sub("chaos"), "plan.json");
        await File.WriteAllTextAsync(file, JsonSerializer.Serialize(plan), TestContext.Current.CancellationToken);
        return await ChaosProcess.RunAsync(home.Sub("chaos"), limit, ["--json", "--plan", file, .. Load]);
    }

    private static int Setting(string name, int standard) =>
        int.TryParse(Environment.GetEnvironmentVariable(name), NumberStyles.None, CultureInfo.InvariantCulture, out int value) ? value : standard;
}
