using System.Collections.Concurrent;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Embedding.Table;

/// <summary>Freezes when a silo starts, for each way to add Grid, each clustering, each container and each kind of early call.</summary>
[Collection(FewProcesses.Name)]
public sealed class HostingTableTests
{
    /// <summary>The rows wait for most of their time.</summary>
    private const int ConcurrentRows = 4;

    /// <summary>Runs each kind of call in two setups, which rotate so that every setup occurs.</summary>
    [Fact]
    public Task Every_kind_of_early_call_and_every_setup_works() => AssertWorksAsync(
        HostingRow.All.GroupBy(static row => row.Call).SelectMany(static rows =>
            rows.Where((_, setup) => setup % (rows.Count() / 2) == (int)rows.Key % (rows.Count() / 2))));

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public Task Every_row_works() => AssertWorksAsync(HostingRow.All);

    /// <summary>Shows that the table's rows are programs of those releases, and that only contradictions need a declaration.</summary>
    [Theory]
    [Trait(Suite.Name, Suite.Extended)]
    [InlineData("0.6.0", "3b139b46")]
    [InlineData("0.7.0", "79817716")]
    public async Task An_earlier_release_passes_the_rows_that_the_table_states(string version, string commit)
    {
        string program = await EarlierTable.BuildAsync(version, commit);
        HostingRow[] rows = [.. HostingRow.All.Where(row => version != "0.6.0" || row.Form != GridForm.Separate)];
        using TemporaryDirectory folder = new();
        string[] arguments = [program, .. rows.Select(static row => $"{row} {string.Join(' ', Ports.Free(2))}")];

        await using ChildProcess run = ChildProcess.Start("dotnet", arguments, folder.Sub("shop"));
        Assert.Equal(0, await run.ExitAsync(TimeSpan.FromMinutes(8)));

        string[] lines = run.Output.Split('\n', StringSplitOptions.TrimEntries);
        AssertNone(
            from row in rows
            let outcome = lines.Single(line => line.StartsWith($"{row} ", StringComparison.Ordinal))
            where (outcome == $"{row} works") != (version == "0.6.0" ? row.WorksWith060 : row.WorksWith070)
            select outcome);
    }

    private static async Task AssertWorksAsync(IEnumerable<HostingRow> rows)
    {
        ConcurrentBag<string> failures = [];
        await Parallel.ForEachAsync(rows, new ParallelOptions { MaxDegreeOfParallelism = ConcurrentRows }, async (row, _) =>
        {
            using TemporaryDirectory folder = new();
            if (await Record.ExceptionAsync(new HostedProgram(row, Ports.Free(2), folder.Sub("shop")).RunAsync) is { } failure)
                failures.Add($"{row} fails: {failure.Message}");
        });
        AssertNone(failures);
    }

    private static void AssertNone(IEnumerable<string> outcomes)
    {
        string unexpected = string.Join(Environment.NewLine, outcomes.Order(StringComparer.Ordinal));
        Assert.True(unexpected.Length == 0, unexpected);
    }
}
