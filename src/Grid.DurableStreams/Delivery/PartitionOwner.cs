using Grid.Client;
using Grid.DurableStreams.Consumers;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;

namespace Grid.DurableStreams.Delivery;

/// <summary>Delivers one partition under one claim: it reads the log, starts a pump for each cursor, and stores checkpoints.</summary>
internal sealed class PartitionOwner(
    ProviderContext context, PartitionStore partition, ulong claim, ImplicitSubscribers implicitSubscribers, ConsumerCalls calls)
{
    /// <summary>The number of new pumps that may be running before the reader waits, so that a backlog does not flood the cluster.</summary>
    private const int MaxNewPumps = 256;

    /// <summary>The time after which the running pumps no longer count as new, so that slow consumers cannot stop the reader.</summary>
    private static readonly TimeSpan NewPumpTime = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan CheckpointInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan RetentionInterval = TimeSpan.FromSeconds(10);

    /// <summary>Fails when a pump finds that the cursors no longer match the log.</summary>
    private readonly TaskCompletionSource _pumpFailure = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Runs until the token is canceled or the claim is lost. After an exception, claim the partition again.</summary>
    /// <param name="shouldHandOver">Returns whether to store a last checkpoint and release the claim after a cancellation.</param>
    /// <param name="token">Ends the ownership.</param>
    public async Task RunAsync(Func<bool> shouldHandOver, CancellationToken token)
    {
        Checkpoint checkpoint = await partition.ReadCheckpointAsync(token).ConfigureAwait(false);
        List<Subscription> subscriptions = await partition.Subscriptions.GetAllAsync(token).ConfigureAwait(false);
        CursorTable table = new(context.Options, checkpoint, subscriptions);

        using var running = CancellationTokenSource.CreateLinkedTokenSource(token);
        using ITimer retention = context.Time.CreateTimer(
            _ => table.CheckRetention(context.Time.GetUtcNow()), null, RetentionInterval, RetentionInterval);
        Task reading = ReadAsync(table, running.Token);
        Task saving = SaveAsync(table, running.Token);
        Task first = await Task.WhenAny(reading, saving, _pumpFailure.Task).ConfigureAwait(false);
        await running.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(reading, saving).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!token.IsCancellationRequested)
            await first.ConfigureAwait(false);
        else if (shouldHandOver())
            await HandOverAsync(table).ConfigureAwait(false);
    }

    private async Task HandOverAsync(CursorTable table)
    {
        await table.WhenPumpsEnd().WaitAsync(ProviderContext.StopTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await context.TryWhileStoppingAsync("store a checkpoint", token => TrySaveAsync(table, release: true, token)).ConfigureAwait(false);
    }

    private async Task ReadAsync(CursorTable table, CancellationToken token)
    {
        LogScanner scanner = new(context, partition, token);
        SemaphoreSlim permits = new(MaxNewPumps);
        while (true)
        {
            while (table.TakeNewCursor() is { } cursor)
            {
                if (!await permits.WaitAsync(NewPumpTime, token).ConfigureAwait(false))
                    permits = new SemaphoreSlim(MaxNewPumps - 1);
                cursor.Pump = PumpAsync(new CursorPump(context, partition, table, scanner, calls, cursor), permits, token);
            }

            while (table.IsFull)
                await Task.Delay(CheckpointInterval, token).ConfigureAwait(false);
            await context.RetryAsync("read a partition", () => ReadPageAsync(table, token), token).ConfigureAwait(false);
        }
    }

    private async Task<int> ReadPageAsync(CursorTable table, CancellationToken token)
    {
        GridStreamEntry<byte[]>[] page =
            await partition.WaitAndReadAsync(table.ReadThrough, context.Options.Durability, token).ConfigureAwait(false);
        foreach ((int index, GridStreamEntry<byte[]> stored) in page.Index())
        {
            LogEntry entry;
            Subscription[] subscribers;
            try
            {
                entry = partition.Decode(stored);
                subscribers = entry.Events.Length > 0 ? implicitSubscribers.Of(entry.Stream) : [];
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
        }

        return page.Length;
    }

    private async Task PumpAsync(CursorPump pump, SemaphoreSlim permits, CancellationToken token)
    {
        try
        {
            await pump.RunAsync(token).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            if (!token.IsCancellationRequested)
                _pumpFailure.TrySetException(error);
        }
        finally
        {
            permits.Release();
        }
    }

    /// <summary>Stores a checkpoint after each change, at a limited rate. It returns when the claim is lost.</summary>
    private async Task SaveAsync(CursorTable table, CancellationToken token)
    {
        while (true)
        {
            await table.WhenChanged().WaitAsync(token).ConfigureAwait(false);
            await Task.Delay(CheckpointInterval, token).ConfigureAwait(false);
            if (!await context.RetryAsync("store a checkpoint", () => TrySaveAsync(table, release: false, token), token).ConfigureAwait(false))
                break;
        }

        context.Logger.PartitionLost(partition.Index, context.Name);
    }

    private async Task<bool> TrySaveAsync(CursorTable table, bool release, CancellationToken token)
    {
        (Checkpoint checkpoint, long deliveredBytes) = table.CreateCheckpoint(context.Time.GetUtcNow());
        if (!await partition.TrySaveAsync(claim, checkpoint, deliveredBytes, release, token).ConfigureAwait(false))
            return false;
        bool isIdle = !release && !table.WhenChanged().IsCompleted;
        if (isIdle)
            await partition.RepairCountersAsync(claim, checkpoint.Read, token).ConfigureAwait(false);
        return true;
    }
}
