using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>Connects the calls on one keyspace to a <see cref="NearCache"/>. Thread-safe.</summary>
internal sealed class NearKeyspace(NearCache cache, string keyspace)
{
    private readonly NearName _name = cache.Store.NameOf(keyspace);

    public NearCache Cache => cache;

    /// <inheritdoc cref="NearCache.Find"/>
    public NearEntry? Find(OperationKind kind, ReadOnlySpan<byte> key, int stalenessMs) => cache.Find(_name, key, kind, stalenessMs);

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
