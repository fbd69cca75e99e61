using System.Collections.Concurrent;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Embedding.Table;

/// <summary>Tests when a silo starts, for each way to add Grid, each clustering, each container and each kind of early call.</summary>
[Collection(FewProcesses.Name)]
public sealed class HostingTableTests
{
    /// <summary>The rows wait for most of their time.</summary>
    private const int ConcurrentRows = 4;

    /// <summary>Gives each kind of call another setup. There are about as many setups as kinds.</summary>
    [Fact]
    public Task Every_kind_of_early_call_works() => AssertWorksAsync(
        HostingRow.All.GroupBy(static row => row.Call).Select(static (setups, kind) => setups.ElementAt(kind % setups.Count())));

    [Fact]
    [Trait(Suite.Name, Suite.Extended)]
    public Task Every_row_works() => AssertWorksAsync(HostingRow.All);

    private static async Task AssertWorksAsync(IEnumerable<HostingRow> rows)
    {
        ConcurrentBag<string> failures = [];
        await Parallel.ForEachAsync(rows, new ParallelOptions { MaxDegreeOfParallelism = ConcurrentRows }, async (row, _) =>
        {
            using TemporaryDirectory folder = new();
            if (await Record.ExceptionAsync(new HostedProgram(row, Ports.Free(2), folder.Sub("shop")).RunAsync) is { } failure)
                failures.Add($"{row} fails: {failure.Message}");
        });
        Assert.True(failures.IsEmpty, string.Join(Environment.NewLine, failures.Order(StringComparer.Ordinal)));
    }
}
