using Grid.Client;
using Grid.Histories.Transactions;

namespace Grid.Harness.Chaos.Load;

/// <summary>Runs list transactions through the .NET client. Each method replaces the reads with their results.</summary>
internal sealed class NativeListCalls(IGrid grid, CallOptions options)
{
    /// <summary>The keyspace of Redis database 0.</summary>
    private const string Keyspace = "default";

    private static readonly TimeSpan RetryTime = TimeSpan.FromSeconds(5);

    private readonly IKeyspace<string, string> _strings = grid.GetKeyspace<string, string>(Keyspace);

    /// <summary>Runs one step outside a transaction. The read of a string takes the direct path. It cannot append to a string.</summary>
    public async Task SingleAsync(ListStep[] steps)
    {
        ListStep step = steps.Single();
        if (step.Element is not null)
            await ListOf(step).PushAsync(ListKeys.TextOf(step), options: options).ConfigureAwait(false);
        else if (ListKeys.IsString(step.Key))
            steps[0] = ListKeys.WithResult(step, (await _strings.GetAsync(step.Key).ConfigureAwait(false)).OrElse(""));
        else
            steps[0] = ListKeys.WithResult(step, string.Concat(await ListOf(step).RangeAsync().ConfigureAwait(false)));
    }

    /// <summary>Runs the steps in a batch. It cannot append to a string.</summary>
    public async Task BatchAsync(ListStep[] steps)
    {
        GridBatch batch = new();
        Func<ListStep>[] results = [.. steps.Select(step => Add(batch, step))];
        await batch.ExecuteAsync(options).ConfigureAwait(false);
        for (int i = 0; i < steps.Length; i++)
            steps[i] = results[i]();
    }

    /// <summary>Runs the steps in an interactive transaction. The reads keep the results of the last attempt.</summary>
    public Task InteractiveAsync(ListStep[] steps) => grid.RunTransactionAsync(
        async transaction =>
        {
            for (int i = 0; i < steps.Length; i++)
                steps[i] = await RunAsync(transaction, steps[i]).ConfigureAwait(false);
        },
        new GridTransactionOptions { Durability = options.Durability, Timeout = RetryTime }).AsTask();

    private async Task<ListStep> RunAsync(IGridTransaction transaction, ListStep step)
    {
        if (ListKeys.IsString(step.Key))
        {
            string text = (await transaction.GetAsync(_strings, step.Key).ConfigureAwait(false)).OrElse("");
            if (step.Element is null)
                return ListKeys.WithResult(step, text);
            transaction.Set(_strings, step.Key, text + ListKeys.TextOf(step));
        }
        else if (step.Element is null)
        {
            return ListKeys.WithResult(step, string.Concat(await transaction.Enlist(ListOf(step)).RangeAsync().ConfigureAwait(false)));
        }
        else
        {
            transaction.Add(ListOf(step), list => list.PushAsync(ListKeys.TextOf(step)));
        }

        return step;
    }

    private Func<ListStep> Add(GridBatch batch, ListStep step)
    {
        if (step.Element is not null)
        {
            batch.Add(ListOf(step), list => list.PushAsync(ListKeys.TextOf(step)));
            return () => step;
        }

        if (ListKeys.IsString(step.Key))
        {
            GridBatchValue<GridValue<string>> text = batch.Get(_strings, step.Key);
            return () => ListKeys.WithResult(step, text.Value.OrElse(""));
        }

        GridBatchValue<string[]> elements = batch.Add(ListOf(step), static list => list.RangeAsync());
        return () => ListKeys.WithResult(step, string.Concat(elements.Value));
    }

    private GridList<string> ListOf(ListStep step) => _strings.Bytes.GetList<string>(step.Key);
}
