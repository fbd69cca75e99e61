using Grid.Client.Operations;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Client.Local;

/// <summary>
/// A synchronous read from a copy on this silo. The value is copied out and passed to the result reader like a reply. Each thread reuses
/// one instance, so only the reader allocates.
/// </summary>
internal sealed class LocalRead : SynchronousRead
{
    [ThreadStatic]
    private static LocalRead? _mine;

    private readonly ReusableBuffer _value = new();

    /// <summary>Reads an entry. Returns false if the caller must use the primary.</summary>
    /// <param name="calls">The client's shared call state.</param>
    /// <param name="copies">The silo's copies.</param>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="kind">Get or Peek.</param>
    /// <param name="key">The key.</param>
    /// <param name="settings">The call's settings.</param>
    /// <param name="reader">Converts the result.</param>
    /// <param name="state">State for the reader.</param>
    /// <param name="result">The result.</param>
    /// <exception cref="GridSerializationException">The value cannot be deserialized.</exception>
    public static bool TryRead<T>(
        ClientCalls calls,
        ILocalCopies copies,
        string keyspace,
        OperationKind kind,
        ReadOnlySpan<byte> key,
        in CallSettings settings,
        ResultReader<T> reader,
        object? state,
        out T result)
    {
        // Clear the slot so that a reentrant read from the result reader gets its own instance.
        LocalRead read = _mine ?? new();
        _mine = null;
        try
        {
            return read.TryReadOnce(calls, copies, keyspace, kind, key, settings, reader, state, out result);
        }
        finally
        {
            read.End();
            _mine = read;
        }
    }

    private bool TryReadOnce<T>(
        ClientCalls calls,
        ILocalCopies copies,
        string keyspace,
        OperationKind kind,
        ReadOnlySpan<byte> key,
        in CallSettings settings,
        ResultReader<T> reader,
        object? state,
        out T result)
    {
        bool wantsValue = kind == OperationKind.Get;
        if (!copies.TryRead(keyspace, key, settings.MaxStalenessMs, wantsValue ? _value.Buffer : null, out LocalEntry entry))
        {
            result = default!;
            return false;
        }

        Begin(calls, keyspace, kind, settings, state, default);
        OperationResult found = new()
        {
            Status = entry.Found ? OperationStatus.Ok : OperationStatus.NotFound,
            HasValue = entry.Found && wantsValue,
            Value = _value.Buffer.Span,
            Version = entry.Version,
            ExpiryUnixMs = entry.ExpiryUnixMs,
        };
        try
        {
            result = reader(this, found);
        }
        catch (Exception e)
        {
            EndSpan(e);
            throw ResultErrors.Unreadable(this, entry.Shard, e);
        }

        return true;
    }

    private void End()
    {
        EndSpan(null);
        StopListening();
        _value.Clear();
    }
}
