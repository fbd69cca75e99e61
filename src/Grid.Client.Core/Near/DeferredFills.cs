using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>A read whose result could not be cached, because its shard had no lease for the keyspace yet.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Kind">Get or Peek.</param>
/// <param name="Key">The key.</param>
/// <param name="Bytes">The size that its entry will have.</param>
/// <param name="ReadAtMs">When the result arrived.</param>
internal sealed record DeferredFill(LeasedKeyspace Keyspace, OperationKind Kind, byte[] Key, int Bytes, long ReadAtMs);

/// <summary>The reads that a client repeats when it has their leases, so that a first read fills the cache. Thread-safe.</summary>
/// <param name="maxBytes">The limit for the entries that they will create, which exceeds the memory of the queue itself.</param>
internal sealed class DeferredFills(long maxBytes)
{
    private const int MaxWaitMs = 10_000;

    private readonly Lock _lock = new();
    private List<DeferredFill> _waiting = [];
    private long _bytes;

    public bool IsEmpty => Volatile.Read(ref _bytes) == 0;

    /// <summary>Adds a read, unless the limit has been reached.</summary>
    public bool TryAdd(LeasedKeyspace keyspace, OperationKind kind, ReadOnlySpan<byte> key, int bytes, long nowMs)
    {
        lock (_lock)
        {
            if (_bytes + bytes > maxBytes)
                return false;
            _bytes += bytes;
            _waiting.Add(new DeferredFill(keyspace, kind, key.ToArray(), bytes, nowMs));
            return true;
        }
    }

    /// <summary>Removes the reads that have timed out, and those for which a function returns true. That runs without a lock.</summary>
    public void RemoveAll(Predicate<DeferredFill> tryStart, long nowMs)
    {
        List<DeferredFill> taken;
        lock (_lock)
        {
            taken = _waiting;
            _waiting = [];
        }

        long bytes = taken.Sum(static fill => (long)fill.Bytes);
        taken.RemoveAll(fill => nowMs - fill.ReadAtMs > MaxWaitMs || tryStart(fill));
        bytes -= taken.Sum(static fill => (long)fill.Bytes);
        lock (_lock)
        {
            _waiting.InsertRange(0, taken);
            _bytes -= bytes;
        }
    }
}

/// <summary>The repetition of a <see cref="DeferredFill"/>. It has no caller, so only the cache uses its result.</summary>
internal sealed class BackgroundRead : PendingOperation
{
    public BackgroundRead(string keyspace, OperationKind kind, in CallSettings settings) => Describe(keyspace, kind, settings);

    public override bool CanReadDirectly => true;

    public override bool Accept(int index, int shard, in OperationResult result) => End();

    public override bool Fail(int index, Exception error) => End();

    public override void Signal()
    {
    }

    protected override void SetCancelled(OperationCanceledException error) => throw new InvalidOperationException("The read has no token.");

    private bool End()
    {
        TryClaim();
        return false;
    }
}
