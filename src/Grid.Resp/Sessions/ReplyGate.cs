using System.Text;
using Grid.Formats.Buffers;

namespace Grid.Resp.Sessions;

/// <summary>A key in a client's cache. The name is Latin-1.</summary>
internal readonly record struct CachedKey(string Keyspace, string Name)
{
    public CachedKey(string keyspace, ReadOnlySpan<byte> name)
        : this(keyspace, Encoding.Latin1.GetString(name))
    {
    }

    public byte[] ToBytes() => Encoding.Latin1.GetBytes(Name);
}

/// <summary>A command whose reply the client may cache. The lock of its <see cref="ReplyGate"/> guards it.</summary>
internal sealed class CachedRead
{
    /// <summary>The keys on which the reply depends.</summary>
    public HashSet<CachedKey> Keys { get; } = [];

    /// <summary>The invalidations that must follow the reply: keys, or null for all.</summary>
    public List<byte[]?> Invalidations { get; } = [];
}

/// <summary>Holds the output of a connection with a client-side cache until the invalidations that must precede it have been sent.</summary>
/// <remarks>
/// <para>
/// A reply can depend on any write that preceded it, such as the release of a lock, and so on all earlier writes. The gate therefore
/// releases a reply only after a catch-up with the change feed that began when the reply was complete. Invalidations pass the gate.
/// </para>
/// <para>
/// An invalidation can then overtake the reply to a read of its key, which may have the old value. It is repeated directly after that reply.
/// </para>
/// <para>Thread-safe. It shares the lock of its queue, and takes no lock of a session.</para>
/// </remarks>
/// <param name="queue">The connection's replies.</param>
/// <param name="queueLock">The queue's lock.</param>
/// <param name="tracker">Catches up with the feed, and sends invalidations.</param>
internal sealed class ReplyGate(ReplyQueue queue, Lock queueLock, Tracker tracker)
{
    private readonly Queue<Segment> _held = new();
    private readonly Dictionary<CachedKey, UnsentReads> _unsent = [];

    /// <summary>The last segment. It is valid only while one is held.</summary>
    private Segment? _last;

    /// <summary>Whether later output can join the last segment.</summary>
    private bool _isLastOpen;
    private bool _isRunning;

    /// <summary>Whether nothing is held. The caller holds the lock.</summary>
    public bool IsEmpty => _held.Count == 0;

    /// <summary>Receives the next output. The caller holds the lock.</summary>
    public ChunkQueue Input => Open().Output;

    /// <summary>Records that the output so far ends with the reply to a read. The caller holds the lock.</summary>
    public void EndRead(CachedRead read)
    {
        if (IsEmpty)
        {
            OnReleased(read);
            return;
        }

        Segment segment = _last!.Read is null ? _last : Open();
        segment.Read = read;
        _isLastOpen = false;
    }

    /// <summary>Returns whether the caller, which holds the lock, must call <see cref="RunAsync"/> after it has released it.</summary>
    public bool TryStart()
    {
        if (_isRunning || IsEmpty)
            return false;
        _isRunning = true;
        return true;
    }

    /// <summary>Releases output until none is held.</summary>
    public async Task RunAsync()
    {
        while (Seal() is > 0 and var count)
        {
            await tracker.CatchUpAsync().ConfigureAwait(false);
            lock (queueLock)
                Release(count);
            queue.StartWriting();
        }
    }

    /// <summary>Releases all output at once, because tracking has ended. The caller holds the lock.</summary>
    public void ReleaseAll() => Release(_held.Count);

    /// <summary>Records that a read whose reply has not been released depends on a key.</summary>
    /// <param name="read">The read.</param>
    /// <param name="key">The key.</param>
    /// <param name="mayBeCached">False if the client has not read the key since its last invalidation.</param>
    public void AddKey(CachedRead read, CachedKey key, bool mayBeCached)
    {
        lock (queueLock)
        {
            if (!read.Keys.Add(key))
                return;
            if (!_unsent.TryGetValue(key, out UnsentReads? unsent))
                _unsent.Add(key, unsent = new UnsentReads { MayBeCached = mayBeCached });
            unsent.Reads.Add(read);
        }
    }

    public bool HasKey(CachedRead read, CachedKey key)
    {
        lock (queueLock)
            return read.Keys.Contains(key);
    }

    /// <summary>Invalidates a key before all held output, and after each unsent read of it.</summary>
    public void Invalidate(CachedKey key)
    {
        byte[] name = key.ToBytes();
        lock (queueLock)
        {
            if (_unsent.Remove(key, out UnsentReads? unsent))
                unsent.Reads.ForEach(read => read.Invalidations.Add(name));
            if (unsent is not { MayBeCached: false })
                tracker.Send(name);
        }

        queue.StartWriting();
    }

    /// <summary>The same for all keys.</summary>
    public void InvalidateAll()
    {
        lock (queueLock)
        {
            foreach ((CachedKey key, UnsentReads unsent) in _unsent)
                unsent.Reads.ForEach(read => read.Invalidations.Add(key.ToBytes()));
            _unsent.Clear();
            tracker.Send(key: null);
        }

        queue.StartWriting();
    }

    /// <summary>Invalidates all keys after the reply to a read whose keys cannot be tracked.</summary>
    public void InvalidateAllAfter(CachedRead read)
    {
        lock (queueLock)
            read.Invalidations.Add(null);
    }

    private Segment Open()
    {
        if (IsEmpty || !_isLastOpen)
            _held.Enqueue(_last = new Segment());
        _isLastOpen = true;
        return _last!;
    }

    /// <returns>The number of segments that the next catch-up covers. If it is 0, the run has ended.</returns>
    private int Seal()
    {
        lock (queueLock)
        {
            _isLastOpen = false;
            _isRunning = !IsEmpty;
            return _held.Count;
        }
    }

    private void Release(int count)
    {
        for (; count > 0 && _held.TryDequeue(out Segment? segment); count--)
        {
            while (segment.Output.Take() is PooledBuffer chunk)
            {
                queue.Release(chunk.Span);
                chunk.Release();
            }

            if (segment.Read is { } read)
                OnReleased(read);
        }
    }

    private void OnReleased(CachedRead read)
    {
        foreach (CachedKey key in read.Keys)
        {
            if (!_unsent.TryGetValue(key, out UnsentReads? unsent) || !unsent.Reads.Remove(read))
                continue;
            unsent.MayBeCached = true;
            if (unsent.Reads.Count == 0)
                _unsent.Remove(key);
        }

        if (read.Invalidations.Contains(null))
            tracker.Send(key: null);
        else
            read.Invalidations.ForEach(tracker.Send);
    }

    /// <summary>Consecutive replies, of which only the last can belong to a cached read.</summary>
    private sealed class Segment
    {
        public ChunkQueue Output { get; } = new();

        public CachedRead? Read { get; set; }
    }

    /// <summary>The reads of a key that have not been released or invalidated.</summary>
    private sealed class UnsentReads
    {
        public List<CachedRead> Reads { get; } = [];

        /// <summary>Whether the client may have the key from an earlier reply.</summary>
        public bool MayBeCached { get; set; }
    }
}
