using Grid.Following.Links;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>Copies the keys of one primary with DUMP: those that its notifications name, and those that a caller asks for. Thread-safe.</summary>
internal sealed class PrimaryCopier : IDisposable
{
    private static readonly TimeSpan CopyInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan PingInterval = TimeSpan.FromSeconds(1);

    private readonly IFollowTarget _target;
    private readonly SourceLayout _layout;
    private readonly SourcePrimary _primary;
    private readonly SourceConnection _subscriber;
    private readonly SourceKeys _keys;
    private readonly EntryLoader _loader;
    private readonly TimeProvider _time;

    /// <summary>Is held from a read of the source until its commit, so that an older value never replaces a newer one.</summary>
    private readonly SemaphoreSlim _copying = new(1, 1);
    private readonly TaskCompletionSource _broken = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private PrimaryCopier(IFollowTarget target, SourceLayout layout, SourcePrimary primary, SourceConnection[] connections, TimeProvider time)
    {
        (_layout, _primary, _time, _subscriber) = (layout, primary, time, connections[0]);
        (_keys, _loader) = (new SourceKeys(connections[1], layout.Version, time), new EntryLoader(target, layout.Settings, stream: ""));
        _target = target;
        CurrentAt = time.GetTimestamp();
    }

    public ChangedKeys Changed { get; } = new();

    /// <summary>The latest time whose notified changes are all copied.</summary>
    public long CurrentAt { get; private set; }

    public long CopiedEntries => _loader.Entries;

    /// <summary>Connects and subscribes, so that every later change is notified.</summary>
    public static async Task<PrimaryCopier> OpenAsync(
        IFollowTarget target, SourceLayout layout, SourcePrimary primary, TimeProvider time, CancellationToken cancellation)
    {
        SourceConnection subscriber = await layout.ConnectAsync(primary, cancellation).ConfigureAwait(false);
        try
        {
            await subscriber.CallAsync(["PSUBSCRIBE", ChangedKeys.Pattern], cancellation).ConfigureAwait(false);
            return new(target, layout, primary, [subscriber, await layout.ConnectAsync(primary, cancellation).ConfigureAwait(false)], time);
        }
        catch
        {
            subscriber.Dispose();
            throw;
        }
    }

    /// <summary>Ends only with an exception.</summary>
    public Task RunAsync(CancellationToken cancellation) =>
        ConcurrentWork.RunAsync([ListenAsync, PingAsync, CopyChangedAsync, _broken.Task.WaitAsync], cancellation);

    /// <summary>Copies all keys.</summary>
    public async Task CopyAllAsync(CancellationToken cancellation)
    {
        using SourceKeys scanner = new(await _layout.ConnectAsync(_primary, cancellation).ConfigureAwait(false), _layout.Version, _time);
        await foreach ((int database, byte[][] keys) in scanner.ScanAsync(_layout.Settings, _primary, cancellation).ConfigureAwait(false))
            await CopyAsync(database, keys, cancellation).ConfigureAwait(false);
    }

    /// <summary>Replaces keys of a followed database with their current state at the source, which can be a deletion.</summary>
    public Task CopyAsync(int database, byte[][] keys, CancellationToken cancellation) => ExclusivelyAsync(
        async () =>
        {
            await _keys.SelectAsync(database, cancellation).ConfigureAwait(false);
            _loader.OnSelectDb(database);
            await _keys.DumpAsync(keys, (key, dump, expiry) => RestoreAsync(key, dump, expiry, cancellation), cancellation).ConfigureAwait(false);
            await _loader.FlushAsync(cancellation).ConfigureAwait(false);
            _target.ReportGaps(_primary.Slots, _loader.Stale.Describe());
        },
        cancellation);

    /// <summary>Copies the omitted keys again. Neither a notification nor a comparison shows that a flush has removed them.</summary>
    public async Task CopyOmittedAsync(CancellationToken cancellation)
    {
        StaleKey[] omitted = [];
        await ExclusivelyAsync(() => Task.FromResult(omitted = [.. _loader.Stale.OmittedKeys]), cancellation).ConfigureAwait(false);
        foreach ((int database, string keyspace) in _layout.Settings.Databases)
        {
            foreach (byte[][] keys in omitted.Where(key => key.Keyspace == keyspace).Select(static key => key.Key).Chunk(SourceKeys.PageKeys))
                await CopyAsync(database, keys, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Copies the function libraries, if they are followed. Their changes are not notified.</summary>
    public Task CopyFunctionsAsync(CancellationToken cancellation) => !_layout.Settings.IsWholeServer || !_primary.HasFunctions
        ? Task.CompletedTask
        : ExclusivelyAsync(
            async () =>
            {
                _loader.Store(await FunctionLibraries.ReadAsync(_keys.Connection, _layout.Version, cancellation).ConfigureAwait(false));
                await _loader.FlushAsync(cancellation).ConfigureAwait(false);
            },
            cancellation);

    public void Dispose()
    {
        _subscriber.Dispose();
        _keys.Dispose();
    }

    private ValueTask RestoreAsync(byte[] key, RespReply dump, long? expiryUnixMs, CancellationToken cancellation)
    {
        _loader.Restore(key, dump, expiryUnixMs);
        return _loader.SendAsync(cancellation);
    }

    /// <summary>A failure leaves the connection and the loader in an unknown state, so it keeps the lock and ends the run.</summary>
    private async Task ExclusivelyAsync(Func<Task> work, CancellationToken cancellation)
    {
        await _copying.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            await work().ConfigureAwait(false);
            _copying.Release();
        }
        catch (Exception failure)
        {
            _broken.TrySetException(failure is OperationCanceledException ? new IOException("A comparison was canceled during a copy.") : failure);
            throw;
        }
    }

    private async Task ListenAsync(CancellationToken cancellation)
    {
        while (true)
        {
            if ((await _subscriber.ReadReplyAsync(cancellation).ConfigureAwait(false)).Items is [_, _, var channel, var message])
                Changed.Add(channel.Bytes, message.Bytes);
        }
    }

    /// <summary>Keeps both connections from being silent, and notices changes of a cluster.</summary>
    private async Task PingAsync(CancellationToken cancellation)
    {
        while (true)
        {
            await Task.Delay(PingInterval, _time, cancellation).ConfigureAwait(false);
            _subscriber.Send("PING");
            await _subscriber.FlushAsync(cancellation).ConfigureAwait(false);
            await ExclusivelyAsync(() => _keys.Connection.CallAsync(["PING"], cancellation), cancellation).ConfigureAwait(false);
            await ExclusivelyAsync(() => _layout.ConfirmAsync(_keys.Connection, cancellation), cancellation).ConfigureAwait(false);
        }
    }

    private async Task CopyChangedAsync(CancellationToken cancellation)
    {
        while (true)
        {
            long takenAt = _time.GetTimestamp();
            foreach ((int database, HashSet<byte[]> changed) in Changed.Take())
            {
                if (_layout.Settings.KeyspaceOf(database) is null)
                    continue;
                foreach (byte[][] keys in changed.Where(key => _primary.Owns(key)).Chunk(SourceKeys.PageKeys))
                    await CopyAsync(database, keys, cancellation).ConfigureAwait(false);
            }

            CurrentAt = takenAt;
            await Task.Delay(CopyInterval, _time, cancellation).ConfigureAwait(false);
        }
    }
}
