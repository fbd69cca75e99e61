namespace Grid.Resp.Sessions;

/// <summary>Counts a port's connections with writes in flight that can take effect in another order than they were sent.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class UnorderedWriters
{
    private int _count;

    public bool Exist => Volatile.Read(ref _count) > 0;

    public void Add() => Interlocked.Increment(ref _count);

    public void Remove() => Interlocked.Decrement(ref _count);
}
