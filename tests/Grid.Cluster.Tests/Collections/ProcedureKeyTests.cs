using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Tests that a silo fetches the keys that a procedure's reference declares together.</summary>
public sealed class ProcedureKeyTests : InProcessTest
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_runs_of_a_procedure_do_not_grow_with_its_declared_keys()
    {
        GridProcedureReference<int, long> reference = new("count", KeysOf);
        Counter procedure = new(reference);
        Grid.AddProcedure(procedure);
        Assert.Equal(200, await Keys.CallAsync(reference, 200, cancellationToken: Token));
        Assert.Equal(400, await Keys.CallAsync(reference, 200, cancellationToken: Token));
        Assert.InRange(procedure.Runs, 2, 6);
    }

    [Fact]
    public async Task A_reference_that_throws_in_the_silo_does_not_fail_the_call()
    {
        Grid.AddProcedure(new Counter(new("count", static _ => throw new InvalidOperationException())));
        Assert.Equal(20, await Keys.CallAsync<int, long>("count", "key0", 20, cancellationToken: Token));
    }

    [Fact]
    public async Task Declared_keys_that_are_invalid_or_unused_do_not_affect_the_call()
    {
        Grid.AddProcedure(new Counter(new("count", static count => [default, new string('x', 100_000), .. KeysOf(count * 2)])));
        Assert.Equal(20, await Keys.CallAsync<int, long>("count", "key0", 20, cancellationToken: Token));
        Assert.Equal(20, (await Keys.GetStatisticsAsync(cancellationToken: Token)).Entries);
    }

    private static GridKey[] KeysOf(int count) => [.. Enumerable.Range(0, count).Select(static i => new GridKey($"key{i}"))];

    private sealed class Counter(GridProcedureReference<int, long> reference) : GridProcedure<int, long>(reference)
    {
        public int Runs { get; private set; }

        protected override async ValueTask<long> RunAsync(ProcedureContext context, int argument)
        {
            Runs++;
            long sum = 0;
            foreach (GridKey key in KeysOf(argument))
                sum += await context.IncrementAsync(key);
            return sum;
        }
    }
}
