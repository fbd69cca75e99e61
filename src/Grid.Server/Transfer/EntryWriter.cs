using Grid.Client;
using Grid.Client.Commands;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;

namespace Grid.Server.Transfer;

/// <summary>
/// Writes entries concurrently. Each entry is retained until its write is acknowledged so that it can be retried, which lets an import
/// survive a failover. The caller must not have two writes of the same key in flight.
/// </summary>
/// <remarks>
/// Imports and restores write as a user, so each entry is an ordinary call that the shard authorizes and validates. The bulk commands of
/// links and conversions skip those checks, and need a token that only silos know.
/// </remarks>
internal sealed class EntryWriter(IImportTarget target, ImportSettings settings, ImportReport report) : IDisposable
{
    // Redis accepts expiry times beyond the range of DateTimeOffset, so they are clamped.
    private static readonly long LatestMs = new DateTimeOffset(2899, 1, 1, 0, 0, 0, TimeSpan.Zero).ToUnixTimeMilliseconds();

    private static readonly TimeSpan UnloadTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Keeps this writer's staged collections apart from those of a concurrent import of the same keys.</summary>
    private readonly long _load = Random.Shared.NextInt64();

    /// <summary>The collections of several pieces whose last piece has not been acknowledged, in order.</summary>
    private readonly List<(string Keyspace, byte[] Key)> _unfinished = [];
    private readonly CancellationTokenSource _stop = new();

    /// <summary>The write of the latest piece of a collection, including its retries.</summary>
    private Task _lastPiece = Task.CompletedTask;

    /// <summary>The memory that was written since the guard's last check.</summary>
    private long _uncheckedBytes;

    private enum WriteKind
    {
        Set,
        Delete,
        Piece,
        LastPiece,
    }

    private LoadWindow<Pending> Window => field ??= new LoadWindow<Pending>(CompleteAsync);

    /// <summary>Starts writing a string.</summary>
    public void Set(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long? expiryUnixMs)
    {
        DateTimeOffset? expiry = expiryUnixMs is { } at ? DateTimeOffset.FromUnixTimeMilliseconds(Math.Min(at, LatestMs)) : null;
        Begin(keyspace, key, value, expiry, WriteKind.Set);
    }

    /// <summary>Starts deleting an entry.</summary>
    public void Delete(string keyspace, ReadOnlySpan<byte> key) => Begin(keyspace, key, [], expiry: null, WriteKind.Delete);

    /// <summary>
    /// Starts writing a piece from a <see cref="PieceBuilder"/>. Each piece waits for the previous one of its collection.
    /// </summary>
    /// <remarks>The pieces of two collections must not alternate.</remarks>
    public void Load(string keyspace, in CollectionPiece piece)
    {
        PooledBuffer bytes = PooledBuffer.Rent((2 * piece.Key.Length) + piece.Items.Length + 64);
        bytes.Write(piece.Key);
        (piece with { ExpiryUnixMs = Math.Min(piece.ExpiryUnixMs, LatestMs), Version = (ulong)_load }).Write(bytes);
        if (piece is { IsFirst: true, IsLast: false })
            _unfinished.Add((keyspace, piece.Key.ToArray()));
        Pending write = new(keyspace, bytes, piece.Key.Length, Expiry: null, piece.IsLast ? WriteKind.LastPiece : WriteKind.Piece)
        {
            FinishesLoad = piece is { IsFirst: false, IsLast: true },
        };
        _lastPiece = LoadAsync(write, piece.IsFirst ? Task.CompletedTask : _lastPiece);
        Window.Add(write with { Task = new ValueTask(_lastPiece) }, bytes.Length);
        _uncheckedBytes += bytes.Length + ImportGuard.EntryOverheadBytes;
    }

    /// <summary>Discards the collection whose first pieces were written last. The key keeps its old value.</summary>
    public async Task DropUnfinishedAsync()
    {
        await FlushAsync();
        foreach ((string keyspace, byte[] key) in _unfinished)
        {
            await RetryAsync(async () =>
            {
                await target.UnloadAsync(keyspace, key, _load, _stop.Token);
                return true;
            });
        }

        _unfinished.Clear();
    }

    /// <summary>Reads a string after all pending writes have completed.</summary>
    public async ValueTask<GridEntry<byte[]>> GetAsync(string keyspace, ReadOnlyMemory<byte> key)
    {
        await FlushAsync();
        return await RetryAsync(() => target.GetAsync(keyspace, key.Span, _stop.Token));
    }

    /// <summary>Reads a piece of a collection after all pending writes have completed.</summary>
    public async ValueTask<byte[]?> ReadPieceAsync(string keyspace, ReadOnlyMemory<byte> key, long rank)
    {
        await FlushAsync();
        return await RetryAsync(() => target.ReadPieceAsync(keyspace, key.Span, rank, _stop.Token));
    }

    /// <summary>Lists keys after all pending writes have completed.</summary>
    public async Task<List<byte[]>> FindKeysAsync(string keyspace, Func<ReadOnlyMemory<byte>, bool> isWanted)
    {
        await FlushAsync();
        List<byte[]> found = [];
        await foreach (ReadOnlyMemory<byte> key in target.KeysAsync(keyspace, _stop.Token))
        {
            if (isWanted(key))
                found.Add(key.ToArray());
        }

        return found;
    }

    /// <summary>Waits until the writes in flight are within the configured limits.</summary>
    /// <exception cref="ClusterFullException">Further writes would fill a silo.</exception>
    public ValueTask DrainAsync() => settings.Guard is { } guard && _uncheckedBytes >= guard.StepBytes
        ? CheckAsync(guard)
        : Window.DrainAsync(settings.BytesOutstandingMax, settings.Concurrency);

    /// <summary>Waits for all writes in flight.</summary>
    public ValueTask FlushAsync() => Window.FlushAsync();

    /// <summary>Cancels all pending and future writes.</summary>
    public void Stop() => _stop.Cancel();

    /// <summary>
    /// Cancels and awaits the pending writes after the import has failed, ignoring their errors, and frees unfinished loads.
    /// </summary>
    public async Task AbandonAsync()
    {
        await _stop.CancelAsync();
        foreach (Pending write in Window.Abandon())
        {
            try
            {
                await write.Task;
                report.Written += write.CompletesEntry ? 1 : 0;
            }
            catch (Exception failure) when (failure is GridException or OperationCanceledException)
            {
                report.Abandoned++;
            }
        }

        using CancellationTokenSource timeout = new(UnloadTimeout);
        try
        {
            foreach ((string keyspace, byte[] key) in _unfinished)
                await target.UnloadAsync(keyspace, key, _load, timeout.Token);
        }
        catch (Exception failure) when (failure is GridException or OperationCanceledException)
        {
            // The staged pieces expire.
        }
    }

    public void Dispose() => _stop.Dispose();

    private static bool CanRepeat(GridException failure) => failure is GridTimeoutException or GridIndeterminateException
        or GridUnavailableException or GridOverloadedException or GridNotEnoughReplicasException;

    private async ValueTask CheckAsync(ImportGuard guard)
    {
        await FlushAsync();
        long bytes = _uncheckedBytes;
        _uncheckedBytes = 0;
        await guard.CheckAsync(bytes);
    }

    private void Begin(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, DateTimeOffset? expiry, WriteKind kind)
    {
        PooledBuffer bytes = PooledBuffer.Rent(key.Length + value.Length);
        bytes.Write(key);
        bytes.Write(value);
        Pending write = new(keyspace, bytes, key.Length, expiry, kind);
        _uncheckedBytes += bytes.Length + ImportGuard.EntryOverheadBytes;
#pragma warning disable CA2012 // The task is awaited exactly once, when it is dequeued.
        Window.Add(write with { Task = Start(write) }, bytes.Length);
#pragma warning restore CA2012
    }

    private ValueTask Start(in Pending write)
    {
        ReadOnlySpan<byte> bytes = write.Bytes.Span;
        ReadOnlySpan<byte> key = bytes[..write.KeyLength], value = bytes[write.KeyLength..];
        return write.Kind switch
        {
            WriteKind.Set => target.SetAsync(write.Keyspace, key, value, write.Expiry, _stop.Token),
            WriteKind.Delete => target.DeleteAsync(write.Keyspace, key, _stop.Token),
            _ => target.LoadAsync(write.Keyspace, key, value, _stop.Token),
        };
    }

    private async Task LoadAsync(Pending write, Task previous)
    {
        await previous;
        await WriteAsync(write, firstAttempt: 1);
    }

    private async ValueTask CompleteAsync(Pending write)
    {
        try
        {
            await write.Task;
        }
        catch (GridException failure) when (write.Kind is WriteKind.Set or WriteKind.Delete && CanRepeat(failure))
        {
            report.CountRepeated();
            await WriteAsync(write, firstAttempt: 2);
        }

        report.Bytes += write.Kind == WriteKind.Delete ? 0 : write.Bytes.Length;
        report.Written += write.CompletesEntry ? 1 : 0;
        if (write.FinishesLoad)
            _unfinished.RemoveAt(0);
        write.Bytes.Release();
    }

    private async Task WriteAsync(Pending write, int firstAttempt) => await RetryAsync(
        async () =>
        {
            await Start(write);
            return true;
        },
        firstAttempt);

    private async ValueTask<T> RetryAsync<T>(Func<ValueTask<T>> call, int firstAttempt = 1)
    {
        for (int attempt = firstAttempt; ; attempt++)
        {
            try
            {
                return await call();
            }
            catch (GridException failure) when (attempt < settings.Attempts && CanRepeat(failure))
            {
                report.CountRepeated();
            }
        }
    }

    private readonly record struct Pending(string Keyspace, PooledBuffer Bytes, int KeyLength, DateTimeOffset? Expiry, WriteKind Kind)
    {
        public bool CompletesEntry => Kind is WriteKind.Set or WriteKind.LastPiece;

        /// <summary>Whether this is the last of several pieces.</summary>
        public bool FinishesLoad { get; init; }

        public ValueTask Task { get; init; }
    }
}
