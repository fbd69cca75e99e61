using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>Connects the calls on one keyspace to a <see cref="NearCache"/>. Thread-safe.</summary>
internal sealed class NearKeyspace(NearCache cache, string keyspace)
{
    private readonly NearName _name = cache.Store.NameOf(keyspace);

    public NearCache Cache => cache;

    /// <summary>Answers a get or peek. Returns false if the caller must use the primary.</summary>
    /// <exception cref="GridSerializationException">The value cannot be deserialized.</exception>
    public bool TryRead<T>(OperationKind kind, ReadOnlySpan<byte> key, int stalenessMs, ResultReader<T> reader, object? state, out T result)
    {
        if (cache.Find(_name, key, kind, stalenessMs) is not { } entry)
        {
            result = default!;
            return false;
        }

        cache.CountHit();
        result = NearRead.Convert(cache.Store, entry, kind, reader, state);
        return true;
    }

    /// <summary>Answers a get without decoding anything. Returns false if the caller must use <see cref="TryRead"/>.</summary>
    /// <param name="key">The key.</param>
    /// <param name="stalenessMs">The maximum staleness.</param>
    /// <param name="form">The encoding of the value.</param>
    /// <param name="value">The object from <see cref="NearRead.ReadShared"/>, or null if the key does not exist.</param>
    public bool TryGetShared(ReadOnlySpan<byte> key, int stalenessMs, object form, out object? value)
    {
        NearEntry? entry = cache.Find(_name, key, OperationKind.Get, stalenessMs);
        value = entry?.DecodedBy(form);
        if (value is null && entry is not { IsFound: false })
            return false;
        cache.CountHit();
        return true;
    }

    /// <summary>Returns the reader for a read that the caller is about to send. It also caches the result.</summary>
    public ResultReader<T> BeginFill<T>(OperationKind kind, ReadOnlySpan<byte> key, int stalenessMs, ResultReader<T> reader) =>
        cache.BeginFill(_name, key, kind, stalenessMs) is { } placeholder ? Filling(cache.Store, placeholder, reader) : reader;

    /// <summary>Returns the observer that caches the results of a multi-key read that the caller is about to send.</summary>
    public ResultObserver BeginFill(OperationKind kind, ReadOnlySpan<ReadOnlyMemory<byte>> keys, int stalenessMs)
    {
        NearEntry?[] placeholders = new NearEntry?[keys.Length];
        for (int i = 0; i < keys.Length; i++)
            placeholders[i] = cache.BeginFill(_name, keys[i].Span, kind, stalenessMs);
        return (index, in result) =>
        {
            if (placeholders[index] is { } placeholder)
                cache.Store.EndFill(placeholder, result);
        };
    }

    /// <inheritdoc cref="NearCache.OnWritten(in NearName, ReadOnlySpan{byte})"/>
    public void OnWritten(ReadOnlySpan<byte> key) => cache.OnWritten(_name, key);

    private static ResultReader<T> Filling<T>(NearStore store, NearEntry placeholder, ResultReader<T> reader) => (operation, in result) =>
    {
        store.EndFill(placeholder, result);
        return reader(operation, result);
    };
}
