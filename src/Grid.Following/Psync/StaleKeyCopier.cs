using Grid.Following.Links;
using Grid.Formats.Aof;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>What a <see cref="StaleKeyCopier"/> needs of the replication connection.</summary>
/// <param name="OffsetOf">Returns the offset in a reply, and throws <see cref="IOException"/> if it belongs to another stream.</param>
/// <param name="Wake">Makes an idle stream call <see cref="StaleKeyCopier.AdvanceAsync"/>. It is called from a timer.</param>
/// <param name="Close">Ends the stream after the commands that have arrived.</param>
internal sealed record StreamControl(Func<SourceInfo, long> OffsetOf, Action Wake, Action<IOException> Close);

/// <summary>Replaces stale keys with their values at the source. Not thread-safe.</summary>
/// <remarks>
/// One transaction reads the values and the source's offset. The values are stored when the stream has reached exactly that offset. All
/// commands that they already contain have then been skipped, and all later ones are applied to them.
/// </remarks>
internal sealed class StaleKeyCopier(
    IFollowTarget target, SourceLayout layout, SourcePrimary primary, CommandStream stream, StaleKeys stale, StreamControl control,
    TimeProvider time) : IDisposable
{
    private const int MaxKeysPerRead = 1024;

    /// <summary>DUMP blocks the source, so each read is followed by a pause of this many times its duration.</summary>
    private const int PauseFactor = 4, RetryPauseFactor = 20;

    /// <summary>An omitted key that changes rarely becomes storable by that.</summary>
    private static readonly TimeSpan MinRetryPause = TimeSpan.FromSeconds(1);

    private readonly long _createdAt = time.GetTimestamp();
    private readonly ITimer _timer = time.CreateTimer(_ => control.Wake(), state: null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    private readonly EntryLoader _loader = new(target, layout.Settings, stream.Name) { Stale = stale, Amended = stream };
    private readonly Dictionary<string, int> _databases = layout.Settings.Databases.ToDictionary(pair => pair.Value, pair => pair.Key);
    private readonly SourceCommands _commands = new();

    /// <summary>The values that wait for the stream, in the order of their offsets.</summary>
    private readonly Queue<Copy> _copies = new();

    /// <summary>
    /// Copied keys that the next read includes again. Otherwise two keys between which clients keep moving elements would make each other
    /// stale in turns.
    /// </summary>
    private readonly List<StaleKey> _companions = [];
    private SourceKeys? _source;
    private TimeSpan _usedAt;
    private TimeSpan _nextReadAt;
    private TimeSpan _nextRetryAt;
    private bool _hasFailed;

    /// <summary>The offset at which the stream must pause and call <see cref="AdvanceAsync"/>.</summary>
    public long Limit => _copies.TryPeek(out Copy next) ? next.Offset : long.MaxValue;

    private TimeSpan Now => time.GetElapsedTime(_createdAt);

    /// <inheritdoc cref="SourceCommands.FindKeysAsync"/>
    public async Task<byte[][]> FindKeysAsync(LoggedCommand command, CancellationToken cancellation)
    {
        SourceKeys source = await ConnectAsync(cancellation).ConfigureAwait(false);
        return await _commands.FindKeysAsync(source.Connection, command, cancellation).ConfigureAwait(false);
    }

    /// <summary>Stores the values that the stream has reached, and reads further keys. Everything that is decoded must be applied.</summary>
    /// <exception cref="ResyncException">A value is too large to read.</exception>
    public async Task AdvanceAsync(CancellationToken cancellation)
    {
        do
        {
            if (Limit <= stream.Applied.Offset)
                await StoreAsync(cancellation).ConfigureAwait(false);
        }
        while (_copies.Count == 0 && await TryReadAsync(cancellation).ConfigureAwait(false));
    }

    public void Dispose()
    {
        _timer.Dispose();
        _source?.Dispose();
    }

    private async Task StoreAsync(CancellationToken cancellation)
    {
        // The positions list the keys until their batches are committed.
        stream.Gaps = stale.Encode();
        while (Limit <= stream.Applied.Offset)
        {
            Copy copy = _copies.Dequeue();
            if (stale.Find(copy.Key.Keyspace, copy.Key.Key) is not { } key)
                continue;
            if (copy.Offset < stream.Applied.Offset)
            {
                // A later command has been skipped too.
                stale.Return(key);
                continue;
            }

            if (key is { IsLinked: true, IsLarge: false, Problem: null })
                _companions.Add(key);
            _loader.OnSelectDb(_databases[key.Keyspace]);
            _loader.Restore(key.Key, copy.Value.Dump, copy.Value.ExpiryUnixMs);
            await _loader.SendAsync(cancellation).ConfigureAwait(false);
        }

        await _loader.FlushAsync(cancellation).ConfigureAwait(false);
        stream.Gaps = stale.Encode();
        if (!stale.HasDue)
            _companions.Clear();
    }

    /// <returns>False if no key is due yet.</returns>
    private async Task<bool> TryReadAsync(CancellationToken cancellation)
    {
        if (_hasFailed || !(stale.HasDue || stale.HasRetries))
            return false;
        TimeSpan began = Now;
        TimeSpan dueAt = stale.HasDue || _nextRetryAt < _nextReadAt ? _nextReadAt : _nextRetryAt;
        if (began < dueAt)
        {
            _timer.Change(dueAt - began + TimeSpan.FromMilliseconds(1), Timeout.InfiniteTimeSpan);
            return false;
        }

        bool isRetry = stale.HasRetries && began >= _nextRetryAt;
        List<StaleKey> keys = stale.Take(MaxKeysPerRead, isRetry);
        if (keys.Count == 0)
            return true;
        if (!isRetry && !keys[0].IsLarge)
        {
            keys.AddRange(_companions.Where(key => stale.Find(key.Keyspace, key.Key) is null).Take(MaxKeysPerRead));
            _companions.Clear();
        }

        try
        {
            await ReadAsync(keys, cancellation).ConfigureAwait(false);
        }
        catch (IOException failure)
        {
            _hasFailed = true;
            control.Close(new IOException($"Failed to copy the key {keys[0]} from the source: {failure.Message}", failure));
        }

        TimeSpan ended = Now;
        _nextReadAt = ended + (PauseFactor * (ended - began));
        if (isRetry)
            _nextRetryAt = ended + MinRetryPause + (RetryPauseFactor * (ended - began));
        return true;
    }

    private async Task ReadAsync(List<StaleKey> keys, CancellationToken cancellation)
    {
        SourceKeys source = await ConnectAsync(cancellation).ConfigureAwait(false);
        long heldBytes = 0;
        foreach (IGrouping<string, StaleKey> keyspace in keys.GroupBy(static key => key.Keyspace))
        {
            // A transaction of a cluster can use only one slot.
            StaleKey[][] transactions = [.. keyspace.GroupBy(SlotOf).Select(static slot => slot.ToArray())];
            await source.SelectAsync(_databases[keyspace.Key], cancellation).ConfigureAwait(false);
            foreach (StaleKey[] transaction in transactions)
                source.RequestAtomically([.. transaction.Select(static key => key.Key)]);
            await source.Connection.FlushAsync(cancellation).ConfigureAwait(false);
            foreach (StaleKey[] transaction in transactions)
            {
                (SourceInfo info, SourceValue[] values) = await source.ReadAtomicallyAsync(transaction.Length, cancellation)
                    .ConfigureAwait(false);
                long offset = control.OffsetOf(info);
                foreach ((StaleKey key, SourceValue value) in transaction.Zip(values))
                    heldBytes += Hold(new Copy(key, offset, value), heldBytes, isAlone: keys.Count == 1);
            }
        }
    }

    /// <summary>Queues a value, or its key again if the value does not fit. Returns the size of what it has kept.</summary>
    private int Hold(Copy copy, long heldBytes, bool isAlone)
    {
        RespReply dump = copy.Value.Dump;
        if (!isAlone && (dump.IsOversized || heldBytes + dump.Bytes.Length > SourceConnection.MaxReplyBytes))
        {
            copy.Key.IsLarge = true;
            stale.Return(copy.Key);
            return 0;
        }

        // A snapshot has the value in pieces. It would leave out an omitted key again.
        if (dump.IsOversized && copy.Key.Problem is null)
            throw new ResyncException($"Grid must copy the key {copy.Key}, which has more than {SourceConnection.MaxReplyBytes >> 20} MiB");
        _copies.Enqueue(copy);
        return dump.Bytes.Length;
    }

    private int SlotOf(StaleKey key) => primary.IsInCluster ? ClusterSlots.Of(key.Key) : 0;

    /// <summary>Replaces a connection that has been idle, because the source may have closed it.</summary>
    private async Task<SourceKeys> ConnectAsync(CancellationToken cancellation)
    {
        if (_source is null || Now - _usedAt > TimeSpan.FromSeconds(1))
        {
            _source?.Dispose();
            _source = new SourceKeys(await layout.ConnectAsync(primary, cancellation).ConfigureAwait(false), layout.Version, time);
        }

        _usedAt = Now;
        return _source;
    }

    private readonly record struct Copy(StaleKey Key, long Offset, SourceValue Value);
}
