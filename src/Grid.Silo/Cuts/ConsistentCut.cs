using Grid.Client.Contracts.Operator;

namespace Grid.Silo.Cuts;

/// <summary>
/// Gives a consumer, such as a backup, one read of each shard, so that every transaction is in the reads completely or not at all.
/// <see cref="CutPoint"/> has the rules.
/// </summary>
/// <remarks>
/// <para>
/// If the cluster runs transactions, they are paused while the reads of all shards are fixed. Each read then preserves the entries that
/// change until it is consumed. Otherwise a read is fixed only when it is taken, which needs less memory, and the consumer runs again if
/// that turns out to be wrong. The primaries end a pause by themselves, and idle reads end too, so the process may be lost at any step.
/// </para>
/// <para><see cref="TakeAsync"/> is thread-safe for different shards.</para>
/// </remarks>
/// <param name="source">The cluster, or null to read each shard at its own point in time.</param>
/// <param name="shards">The number of shards.</param>
/// <param name="open">Chooses a copy of a shard, and returns its read without fixing it.</param>
/// <param name="settings">The limits.</param>
/// <param name="time">The clock.</param>
internal sealed class ConsistentCut<TRead>(
    ICutSource? source, int shards, Func<int, CancellationToken, Task<TRead>> open, CutSettings settings, TimeProvider time)
    where TRead : class, IShardRead
{
    private static readonly TimeSpan KeepAlivePeriod = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan CleanUpTimeout = TimeSpan.FromSeconds(2);

    private readonly CutPoint? _point = source is null ? null : new CutPoint(source, shards, settings, time);

    /// <summary>The latest read of each shard.</summary>
    private readonly TRead?[] _reads = new TRead?[shards];

    /// <summary>The reads that were fixed in advance and have not been taken. A failed task has the reason why its read has ended.</summary>
    private readonly Task<TRead>?[] _waiting = new Task<TRead>?[shards];
    private bool _isFixedInAdvance;

    /// <summary>Whether the cut restricts the reads.</summary>
    public bool IsNeeded => _point is not null;

    /// <summary>Runs the consumer, again if it throws <see cref="CutException"/>.</summary>
    /// <param name="consume">Takes and reads every shard, and calls <see cref="ConfirmAsync"/> before it publishes its result.</param>
    /// <param name="cancellation">Cancels the run.</param>
    /// <exception cref="CutException">No run succeeded.</exception>
    public async Task<T> RunAsync<T>(Func<Task<T>> consume, CancellationToken cancellation)
    {
        for (int run = 1; ; run++)
        {
            using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            Task keeping = KeepAliveAsync(stop.Token);
            bool isDone = false;
            try
            {
                await BeginAsync(mayDefer: run == 1 && settings.MaxRuns > 1, cancellation);
                T result = await consume();
                isDone = true;
                return result;
            }
            catch (CutException) when (run < settings.MaxRuns)
            {
                continue;
            }
            finally
            {
                await stop.CancelAsync();
                await keeping.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
                if (!isDone)
                    await AbandonAsync();
            }
        }
    }

    /// <summary>Returns a shard's read if it was fixed in advance, without taking it.</summary>
    public TRead? Peek(int shard) => _isFixedInAdvance ? _reads[shard] : null;

    /// <summary>Returns a fixed read of a shard. To replace a read that failed, call this again.</summary>
    /// <exception cref="CutException">The shard can no longer be read at the cut.</exception>
    public async Task<TRead> TakeAsync(int shard, CancellationToken cancellation)
    {
        if (Interlocked.Exchange(ref _waiting[shard], null) is { } waiting)
            return await waiting;
        TRead read = _reads[shard] = await open(shard, cancellation);
        await read.FixAsync(_point?.OffsetOf(shard) ?? 0).WaitAsync(cancellation);
        if (_isFixedInAdvance)
            _point!.Confirm(await _point.AwaitMarksAsync(cancellation));
        return read;
    }

    /// <summary>Checks that the reads that were taken tear no transaction.</summary>
    /// <exception cref="CutException">They may.</exception>
    public async Task ConfirmAsync(CancellationToken cancellation)
    {
        if (!_isFixedInAdvance && _point is not null)
            _point.Confirm(await _point.AwaitMarksAsync(cancellation));
    }

    private static async Task IgnoreFailureAsync(Func<Task> cleanUp)
    {
        try
        {
            await cleanUp().WaitAsync(CleanUpTimeout);
        }
        catch (Exception failure) when (CutPoint.IsTransient(failure))
        {
            // The silo cleans up after a timeout of its own.
            return;
        }
    }

    private async Task BeginAsync(bool mayDefer, CancellationToken cancellation)
    {
        _isFixedInAdvance = false;
        for (int attempt = 1; _point is not null; attempt++)
        {
            IReadOnlyList<ShardMark> marks = await _point.AwaitMarksAsync(cancellation);
            try
            {
                bool isDeferred = mayDefer && marks.All(static mark => mark is { Decided: 0, InFlight: 0 });
                await (isDeferred ? _point.SetAsync(cancellation) : FixAllAsync(_point, cancellation));
                return;
            }
            catch (Exception failure) when (failure is CutException || CutPoint.IsTransient(failure))
            {
                if (attempt == settings.Attempts)
                    throw new CutException(failure.Message, failure);
            }

            await AbandonAsync();
            await Task.Delay(settings.RetryDelay, time, cancellation);
        }
    }

    private async Task FixAllAsync(CutPoint point, CancellationToken cancellation)
    {
        // All that can be slow happens before the pause.
        ParallelOptions options = new() { MaxDegreeOfParallelism = settings.ShardsAtATime, CancellationToken = cancellation };
        await Parallel.ForAsync(0, shards, options, async (shard, token) =>
        {
            TRead read = _reads[shard] = await open(shard, token);
            await read.KeepAliveAsync().WaitAsync(token);
        });
        try
        {
            await source!.SetPausedAsync(true).WaitAsync(cancellation);
            await point.SetAsync(cancellation);
            await Task.WhenAll(_reads.Select((read, shard) => read!.FixAsync(point.OffsetOf(shard)))).WaitAsync(cancellation);
            point.Confirm(await point.GetMarksAsync(cancellation));
        }
        finally
        {
            await IgnoreFailureAsync(() => source!.SetPausedAsync(false));
        }

        for (int shard = 0; shard < shards; shard++)
            Volatile.Write(ref _waiting[shard], Task.FromResult(_reads[shard]!));
        _isFixedInAdvance = true;
    }

    private async Task KeepAliveAsync(CancellationToken cancellation)
    {
        while (true)
        {
            await Task.Delay(KeepAlivePeriod, time, cancellation);
            await Task.WhenAll(Enumerable.Range(0, shards).Select(KeepAliveAsync)).WaitAsync(cancellation);
        }
    }

    private async Task KeepAliveAsync(int shard)
    {
        if (Volatile.Read(ref _waiting[shard]) is not { IsCompletedSuccessfully: true } waiting)
            return;
        try
        {
            await (await waiting).KeepAliveAsync();
        }
        catch (Exception failure) when (CutPoint.IsTransient(failure))
        {
            // Any other failure leaves the read as it is, and the consumer finds out whether it still works.
            if (failure is InvalidOperationException)
                _ = Interlocked.CompareExchange(ref _waiting[shard], Task.FromException<TRead>(new CutException(failure.Message, failure)), waiting);
        }
    }

    private async Task AbandonAsync()
    {
        TRead[] reads = [.. _reads.OfType<TRead>()];
        Array.Clear(_reads);
        Array.Clear(_waiting);
        await Task.WhenAll(reads.Select(static read => IgnoreFailureAsync(read.AbandonAsync)));
    }
}
