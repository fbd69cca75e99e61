using Grid.Client;
using Grid.Formats.Operations;
using Grid.Histories.Transactions;

namespace Grid.Tests.Simulation;

/// <summary>Transactions that append to lists on any shards and read them: batches, procedures, interactive ones and single calls.</summary>
internal sealed class ListWorkload(World world, SimClient client)
{
    private const int MaxSteps = 4;

    private readonly SimRandom _random = client.Random;
    private readonly IKeyspace<string, string> _strings = client.Grid.GetKeyspace<string, string>(ListHistory.Keyspace);

    public void Start(int shard, bool isWrite, CallOptions options)
    {
        double shape = _random.NextFraction();
        bool usesOnlyStrings = isWrite && shape > 0.6;
        ListStep[] steps = new ListStep[shape < (isWrite ? 0.2 : 0.6) ? 1 : _random.Between(2, MaxSteps)];
        int writer = _random.Below(steps.Length);
        for (int i = 0; i < steps.Length; i++)
        {
            // A batch cannot append to a string.
            bool appends = isWrite && (i == writer || _random.Chance(0.4));
            int list = _random.Below(ListHistory.ListsPerShard);
            list = usesOnlyStrings ? list & ~1 : appends ? list | 1 : list;
            steps[i] = world.Lists.NextStep(i == 0 ? shard : _random.Below(world.Plan.Shards), list, appends);
        }

        if (usesOnlyStrings && shape > 0.85 && client.IsOpen)
            RunInteractively(steps, options);
        else if (usesOnlyStrings)
            CallProcedure(steps, options);
        else if (steps is [{ Element: null, Key: var key }] && ListHistory.IsString(key))
            Get(steps, options);
        else if (steps is [{ Element: null }] && world.Plan.Replica.ReadLeases)
            ReadList(steps, options);
        else
            RunBatch(steps, options);
    }

    /// <summary>Runs the steps in a batch, whose home is the shard of the first one.</summary>
    public SimCall RunBatch(ListStep[] steps, CallOptions options)
    {
        SimCall call = Begin(steps, options);
        GridBatch batch = new();
        Func<ListStep>[] results = [.. steps.Select(step => Add(batch, step))];
        client.Track([call], batch.ExecuteAsync(call.Options), _ => results.Select(static result => result()).ToArray().CopyTo(steps, 0));
        return call;
    }

    private Func<ListStep> Add(GridBatch batch, ListStep step)
    {
        if (ListHistory.IsString(step.Key))
        {
            GridBatchValue<GridValue<string>> text = batch.Get(_strings, step.Key);
            return () => ListHistory.Read(step.Key, text.Value.OrElse(""));
        }

        GridList<string> list = _strings.Bytes.GetList<string>(step.Key);
        if (step.Element is { } element)
        {
            batch.Add(list, recording => recording.PushAsync($"{element},"));
            return () => step;
        }

        GridBatchValue<string[]> elements = batch.Add(list, static recording => recording.RangeAsync());
        return () => ListHistory.Read(step.Key, string.Concat(elements.Value));
    }

    private void Get(ListStep[] steps, CallOptions options) => client.Track(
        [Begin(steps, options)], _strings.GetAsync(steps[0].Key, options), text => steps[0] = ListHistory.Read(steps[0].Key, text.OrElse("")));

    /// <summary>Unlike a batch, a single command can run on a replica.</summary>
    private void ReadList(ListStep[] steps, CallOptions options) => client.Track(
        [Begin(steps, options)],
        _strings.Bytes.GetList<string>(steps[0].Key).RangeAsync(options: options),
        elements => steps[0] = ListHistory.Read(steps[0].Key, string.Concat(elements)));

    private void CallProcedure(ListStep[] steps, CallOptions options)
    {
        SimCall call = Begin(steps, options);
        string argument = string.Join(' ', steps.Select(static step => step.Element is { } element ? $"{step.Key}+{element}," : $"{step.Key}+"));
        client.Track([call], _strings.Bytes.CallAsync<string, string>(SimCommands.Append, steps[0].Key, argument, call.Options), reply =>
        {
            foreach ((int i, string text) in reply.Split(' ').Index().Where(one => steps[one.Index].Element is null))
                steps[i] = ListHistory.Read(steps[i].Key, text);
        });
    }

    /// <summary>Repeated keys and further attempts would continue on the thread pool, so this has neither.</summary>
    private void RunInteractively(ListStep[] drawn, CallOptions options)
    {
        ListStep[] steps = [.. drawn.DistinctBy(static step => step.Key)];
        SimCall call = Begin(steps, options);
        call.OutlastsTimeout = true;
        GridTransactionOptions once = new() { Durability = call.Options.Durability, MaxAttempts = 1 };
        client.Track([call], client.Grid.RunTransactionAsync(RunAsync, once));

        async Task<bool> RunAsync(IGridTransaction transaction)
        {
            for (int i = 0; i < steps.Length; i++)
            {
                string text = (await transaction.GetAsync(_strings, steps[i].Key).ConfigureAwait(false)).OrElse("");
                if (steps[i].Element is { } element)
                    transaction.Set(_strings, steps[i].Key, $"{text}{element},");
                else
                    steps[i] = ListHistory.Read(steps[i].Key, text);
            }

            return true;
        }
    }

    /// <summary>Every append has the durability that survives the faults of the plan.</summary>
    private SimCall Begin(ListStep[] steps, CallOptions options)
    {
        bool isWrite = Array.Exists(steps, static step => step.Element is not null);
        SimCall call = client.Begin(
            world.Lists.ShardOf(steps[0].Key),
            isWrite ? OperationKind.WriteCommand : OperationKind.ReadCommand,
            ListHistory.Keyspace,
            steps[0].Key,
            isWrite ? options with { Durability = WriteDurability } : options);
        world.Lists.Add(call, steps);
        return call;
    }

    /// <summary>The weakest durability that the plan's faults cannot undo.</summary>
    private Durability WriteDurability => world.Plan is { FlushMs: > 0, KillShare: < 1 } ? Durability.Persisted : Durability.Replicated;
}
