using System.Diagnostics.CodeAnalysis;
using Grid.Client;
using Grid.Client.Serialization;
using Grid.EntityFrameworkCore.Mapping;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>Converts keys and entities as the keyspace's clients do. Thread-safe.</summary>
/// <param name="table">The table.</param>
/// <param name="serializer">Returns the serializer. It is first called when the host is running.</param>
internal sealed class EntityCodec<TKey, TEntity>(EntityTable<TKey, TEntity> table, Func<IGridSerializer> serializer)
    where TKey : notnull
    where TEntity : class
{
    /// <summary>The form of the rows.</summary>
    public Form<TEntity> Values => field ??= Form<TEntity>.For(serializer()) switch
    {
        JsonForm<TEntity> json => EntityJson.CreateForm(table.Type, json.Binary, isForClient: false),
        var other => other,
    };

    private Form<TKey> Keys => field ??= Form<TKey>.For(serializer());

    public byte[] WriteKey(object?[] values) => Keys.Encode(table.Key.Join(values));

    /// <summary>Only a key's own encoding counts. Otherwise two entries, such as 7 and 007, would share a row.</summary>
    public bool TryReadKey(byte[] bytes, [NotNullWhen(true)] out TKey? key) => Keys.TryReadKey(bytes, out key);

    public byte[] Write(TEntity entity) => Values.Encode(entity);

    public TEntity Read(ReadOnlySpan<byte> value) => Values.Read(value)
        ?? throw new BackingStoreRejectedException($"A null {typeof(TEntity).Name} cannot be stored. To remove the row, delete the key.");

    /// <summary>Returns a JSON value together with the members that its writer does not know, or null if it lacks none.</summary>
    public byte[]? Complete(ReadOnlySpan<byte> value, ReadOnlySpan<byte> source)
    {
        if (!JsonMembers.IsObject(value) || !JsonMembers.IsObject(source) || JsonMembers.HaveSameNames(value, source))
            return null;
        byte[] rewritten = Write(Read(value));
        return !JsonMembers.IsObject(rewritten) || JsonMembers.HaveSameNames(value, rewritten)
            ? null
            : JsonMembers.Complete(value, rewritten, source);
    }

    /// <summary>Reads the value of a write. The members that its writer does not know are those of the original.</summary>
    public TEntity ReadChange(ReadOnlySpan<byte> value, ReadOnlySpan<byte> original) => Read(Complete(value, original) ?? value);

    /// <summary>Reads an original without the members that the format of its successor omits, so that they do not look changed.</summary>
    public TEntity ReadOriginal(ReadOnlySpan<byte> original, ReadOnlySpan<byte> value) =>
        Values is JsonForm<TEntity> { Binary: { } binary } && !JsonMembers.IsObject(value)
            ? binary.Read(binary.Encode(Read(original)))
            : Read(original);
}
