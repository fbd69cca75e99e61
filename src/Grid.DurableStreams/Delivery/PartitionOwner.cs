using Grid.Client;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;

namespace Grid.DurableStreams.Delivery;

/// <summary>Delivers one partition under one claim: it reads the log, starts a pump for each cursor, and stores checkpoints.</summary>
internal sealed class PartitionOwner(DeliveryServices services, PartitionStore partition, ulong claim, bool wasReleased)
{
    private static readonly TimeSpan RetentionInterval = TimeSpan.FromSeconds(10);

    /// <summary>Fails when a pump finds that the cursors no longer match the log.</summary>
    private readonly TaskCompletionSource _pumpFailure = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private ProviderContext Context => services.Context;

    /// <summary>Runs until the token is canceled or the claim is lost. After an exception, claim the partition again.</summary>
    /// <param name="shouldHandOver">Returns whether to store a last checkpoint and release the claim after a cancellation.</param>
    /// <param name="token">Ends the ownership.</param>
    public async Task RunAsync(Func<bool> shouldHandOver, CancellationToken token)
    {
        int siloCrashes = services.Silos.Crashes;
        Checkpoint checkpoint = await RecoverAsync(token).ConfigureAwait(false);
        List<Subscription> subscriptions = await partition.Subscriptions.GetAllAsync(token).ConfigureAwait(false);
        CursorTable table = new(Context.Options, checkpoint, subscriptions, siloCrashes);
        CheckpointWriter checkpoints = new(Context, partition, claim, table, checkpoint);

        using var running = CancellationTokenSource.CreateLinkedTokenSource(token);
        ClaimCheck check = new(Context, partition.Owner, claim, running.Token);
        OwnedPartition owned = new(partition, table, new LogScanner(Context, partition, running.Token), checkpoints, check);
        using ITimer retention = Context.Time.CreateTimer(_ => CheckPeriodically(owned), null, RetentionInterval, RetentionInterval);
        Task reading = ReadAsync(owned, running.Token);
        Task saving = checkpoints.RunAsync(running.Token);
        Task probing = new IdleClientCheck(services, owned).RunAsync(running.Token);
        Task first = await Task.WhenAny(reading, saving, probing, check.Lost, _pumpFailure.Task).ConfigureAwait(false);
        await running.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(reading, saving, probing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (saving.IsCompletedSuccessfully || check.Lost.IsCompleted)
            Context.Logger.PartitionLost(partition.Index, Context.Name);
        else if (!token.IsCancellationRequested)
            await first.ConfigureAwait(false);
        else if (shouldHandOver())
            await HandOverAsync(owned).ConfigureAwait(false);
    }

    /// <summary>Reads the checkpoint. If the previous owner has crashed, any event that is now in the log can be the cause.</summary>
    private async Task<Checkpoint> RecoverAsync(CancellationToken token)
    {
        Checkpoint checkpoint = await partition.ReadCheckpointAsync(token).ConfigureAwait(false);
        if (wasReleased)
            return checkpoint;
        CheckpointDetails details = checkpoint.Details ?? new CheckpointDetails { UnmarkedThrough = checkpoint.UnmarkedThrough };
        return checkpoint with { Details = details with { SuspectThrough = await partition.ReadLastIdAsync(token).ConfigureAwait(false) } };
    }

    private void CheckPeriodically(OwnedPartition owned)
    {
        // An idle owner would not notice that a restore has brought back undelivered events.
        _ = owned.Claim.ConfirmAsync();
        if (owned.Table.Segments.GetExpired(Context.Time.GetUtcNow()).Count > 0)
            owned.Checkpoints.Request();
    }

    private async Task HandOverAsync(OwnedPartition owned)
    {
        await owned.Table.WhenPumpsEnd().WaitAsync(ProviderContext.StopTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Context.TryWhileStoppingAsync("store a checkpoint", token => owned.Checkpoints.ReleaseAsync(services.Silos.Crashes, token))
            .ConfigureAwait(false);
    }

    private async Task ReadAsync(OwnedPartition owned, CancellationToken token)
    {
        PumpThrottle throttle = new();
        while (true)
        {
            while (owned.Table.TakeNewCursor() is { } cursor)
            {
                SemaphoreSlim permit = await throttle.EnterAsync(token).ConfigureAwait(false);
                cursor.Pump = new CursorPump(services, owned, cursor, permit, token).RunAsync(_pumpFailure);
            }

            await Context.RetryAsync("read a partition", () => ReadPageAsync(owned, token), token).ConfigureAwait(false);
        }
    }

    private async Task<int> ReadPageAsync(OwnedPartition owned, CancellationToken token)
    {
        CursorTable table = owned.Table;
        await owned.Claim.ConfirmAsync().ConfigureAwait(false);
        GridStreamEntry<byte[]>[] page =
            await partition.WaitAndReadAsync(table.ReadThrough, Context.Options.Durability, token).ConfigureAwait(false);
        await owned.Claim.ConfirmAsync().ConfigureAwait(false);
        await services.GrainTypes.CatchUpAsync(token).ConfigureAwait(false);
        foreach ((int index, GridStreamEntry<byte[]> stored) in page.Index())
        {
            LogEntry entry;
            Subscription[] subscribers;
            try
            {
                entry = partition.Decode(stored);
                subscribers = entry.Events.Length > 0 ? services.Subscribers.Of(entry.Stream) : [];
            }
            catch (Exception) when (index > 0)
            {
                // The earlier entries are delivered, and the next read reports the error.
                return index;
            }

            // While the primary's clock is behind the log, all entries share one millisecond, and their tokens would run out.
            if (stored.Id.Sequence == EventPosition.EntriesPerMillisecond / 2)
                await partition.SkipMillisecondAsync(stored.Id, entry.Stream, token).ConfigureAwait(false);
            table.Apply(stored.Id, entry, stored.Value.Length, subscribers);
            owned.Checkpoints.OnRead(stored.Value.Length);
        }

        return page.Length;
    }
}
