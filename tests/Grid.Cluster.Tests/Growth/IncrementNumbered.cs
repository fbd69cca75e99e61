using Grid.Client;

namespace Grid.Cluster.Tests.Growth;

/// <summary>Increments a number of keys that it doesn't declare, and returns the sum of their values.</summary>
internal sealed class IncrementNumbered() : GridProcedure<int, long>(nameof(IncrementNumbered))
{
    protected override async ValueTask<long> RunAsync(ProcedureContext context, int argument)
    {
        long sum = 0;
        for (int i = 0; i < argument; i++)
            sum += await context.IncrementAsync($"key{i}");
        return sum;
    }
}
