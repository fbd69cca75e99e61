using Grid.Client.Operations;
using Grid.Client.Serialization;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>Passes a cached entry to a result reader like a reply. Each thread reuses one instance, so only the reader allocates.</summary>
internal sealed class NearRead : SynchronousRead
{
    [ThreadStatic]
    private static NearRead? _idle;

    private NearStore? _store;
    private NearEntry? _entry;

    /// <summary>Converts an entry to the result of a get or peek.</summary>
    /// <exception cref="GridSerializationException">The value cannot be deserialized.</exception>
    public static T Convert<T>(NearStore store, NearEntry entry, OperationKind kind, ResultReader<T> reader, object? state)
    {
        // A reentrant read from the result reader gets its own instance.
        NearRead read = _idle ?? new();
        (_idle, read._store, read._entry) = (null, store, entry);
        read.Describe(entry.Shard.Keyspace.Name, kind, state);
        try
        {
            return reader(read, entry.ToResult(kind));
        }
        catch (Exception failure)
        {
            throw ResultErrors.Unreadable(read, entry.Shard.Number, failure);
        }
        finally
        {
            read.StopListening();
            (_idle, read._store, read._entry) = (read, null, null);
        }
    }

    /// <summary>Returns the entry's value as an object of an immutable type, which later hits share.</summary>
    public T ReadShared<T>(Form<T> form)
    {
        if (_entry!.DecodedBy(form) is { } shared)
            return (T)shared;
        T value = form.Read(_entry.Value);
        if (value is not null && !_entry.IsDecoded)
            _store!.Share(_entry, form, value);
        return value;
    }
}
