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

    [Fact]
    public async Task The_runs_of_a_procedure_grow_logarithmically_with_its_undeclared_keys()
    {
        Counter procedure = new(new("count", static _ => ["key0"]));
        Grid.AddProcedure(procedure);
        Assert.Equal(1000, await Keys.CallAsync<int, long>("count", "key0", 1000, cancellationToken: Token));
        Assert.InRange(procedure.Runs, 2, 60);
        Assert.Equal(2000, await Keys.CallAsync<int, long>("count", "key0", 1000, cancellationToken: Token));
    }

    [Fact]
    public async Task A_procedure_that_blocks_and_depends_on_its_writes_gets_its_result_from_one_run()
    {
        Grid.AddProcedure(new Walker());
        await Grid.GetKeyspace<string, long>(Keys.Name).SetManyAsync(
            [.. Enumerable.Range(0, 200).Select(static i => KeyValuePair.Create($"key{i}", i + 1L))], cancellationToken: Token);
        Assert.Equal(200, await Keys.CallAsync<int, long>(nameof(Walker), "steps", 200, cancellationToken: Token));
        Assert.Equal(1, (await Keys.GetStatisticsAsync(cancellationToken: Token)).Entries);
    }

    private static GridKey[] KeysOf(int count) => [.. Enumerable.Range(0, count).Select(static i => new GridKey($"key{i}"))];

    /// <summary>Follows and deletes a chain of keys under a lock, and counts its steps in a key.</summary>
    private sealed class Walker() : GridProcedure<int, long>(nameof(Walker))
    {
        private readonly Lock _lock = new();

        protected override ValueTask<long> RunAsync(ProcedureContext context, int argument)
        {
            long steps = 0;
            lock (_lock)
            {
                for (long at = 0; at < argument; steps = context.IncrementAsync("steps").AsTask().Result)
                {
                    GridKey key = $"key{at}";
                    at = context.GetAsync<long>(key).AsTask().Result.Value;
                    context.DeleteAsync(key).AsTask().Wait();
                }
            }

            return new(steps);
        }
    }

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
