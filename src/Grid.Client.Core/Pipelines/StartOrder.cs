using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Orders a client's calls across shards, for the operations that must move to another shard.</summary>
/// <remarks>
/// Operations on one key share a pipeline, whose numbers order them. Only a call with a wider scope can conflict with the operations of
/// several pipelines, so only such a call advances the position. The calls that follow it share its position. Thread-safe.
/// </remarks>
internal sealed class StartOrder
{
    /// <summary>The low 16 bits of a position count clears.</summary>
    private const long Step = 1 << 16;

    private long _position;
    private long _writtenAfter;
    private long _otherKeyspaceAfter;

    /// <summary>The keyspace of the latest call with the scope of a shard.</summary>
    private volatile string? _keyspace;

    /// <summary>Sets the position of a call that is starting.</summary>
    public void Stamp(PendingOperation call, OperationScope scope)
    {
        call.Position = scope == OperationScope.Key
            ? Volatile.Read(ref _position)
            : Interlocked.Add(ref _position, call.Kind == OperationKind.Clear ? Step + 1 : Step);
        long follows = scope == OperationScope.Key ? call.Position : call.Position - 1;
        if (call.IsWrite)
            Raise(ref _writtenAfter, follows);
        if (_keyspace is { } keyspace && keyspace != call.Keyspace)
            Raise(ref _otherKeyspaceAfter, follows);
        if (scope == OperationScope.Shard)
            _keyspace = call.Keyspace;
    }

    /// <summary>Has the effect of <see cref="Stamp"/> for a read of one key that needs no position.</summary>
    public void NoteRead(string keyspace)
    {
        if (_keyspace is { } latest && latest != keyspace)
            Raise(ref _otherKeyspaceAfter, Volatile.Read(ref _position));
    }

    /// <summary>Returns the number of clears, of any keyspace, that were started after a call.</summary>
    public int ClearsAfter(PendingOperation call) => unchecked((ushort)(Volatile.Read(ref _position) - call.Position));

    /// <summary>Returns whether a write was started after a clear.</summary>
    public bool HasWriteAfter(PendingOperation clear) => Volatile.Read(ref _writtenAfter) >= clear.Position;

    /// <summary>Returns whether a call on another keyspace was started after a call with the scope of a shard.</summary>
    public bool HasOtherKeyspaceAfter(PendingOperation call) => Volatile.Read(ref _otherKeyspaceAfter) >= call.Position;

    private static void Raise(ref long field, long position)
    {
        for (long seen = Volatile.Read(ref field); seen < position; seen = Volatile.Read(ref field))
            Interlocked.CompareExchange(ref field, position, seen);
    }
}
