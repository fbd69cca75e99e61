using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Grid.Client;
using Grid.Client.Serialization;
using Grid.EntityFrameworkCore.Mapping;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>Converts keys and entities as the keyspace's clients do. Thread-safe.</summary>
/// <param name="table">The table.</param>
/// <param name="serializer">Returns the serializer. It is first called when the host is running.</param>
/// <param name="fields">Inspects the values of an entity type that has an Orleans codec.</param>
internal sealed class EntityCodec<TKey, TEntity>(EntityTable<TKey, TEntity> table, Func<IGridSerializer> serializer, OrleansFields fields)
    where TKey : notnull
    where TEntity : class
{
    private Form<TKey> Keys => field ??= Form<TKey>.For(serializer());

    private Form<TEntity> Values => field ??= Form<TEntity>.For(serializer());

    /// <summary>A client without the model omits a member such as one with <c>WhenWritingNull</c> in order to clear it.</summary>
    private Form<TEntity> UnprefixedValues =>
        field ??= (Values is JsonForm<TEntity> ? EntityJson.CreateConditionalForm<TEntity>(table.Type) : null) ?? Values;

    public byte[] WriteKey(object?[] values) => Encode(Keys, table.Key.Join(values));

    /// <summary>Only a key's own encoding counts. Otherwise two entries, such as 7 and 007, would share a row.</summary>
    public bool TryReadKey(byte[] bytes, [NotNullWhen(true)] out TKey? key)
    {
        Form<TKey> form = Keys;
        try
        {
            key = form.Read(bytes);
            return key is not null && Encode(form, key).AsSpan().SequenceEqual(bytes);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            key = default;
            return false;
        }
    }

    public byte[] Write(TEntity entity) => Encode(Values, entity);

    public TEntity Read(ReadOnlySpan<byte> value) => Values.Read(value)
        ?? throw new BackingStoreRejectedException($"A null {typeof(TEntity).Name} cannot be stored. To remove the row, delete the key.");

    /// <summary>Returns a JSON value together with the members that its writer does not know, or null if it lacks none.</summary>
    public byte[]? Complete(ReadOnlySpan<byte> value, ReadOnlySpan<byte> source)
    {
        if (!JsonMembers.IsObject(value) || !JsonMembers.IsObject(source) || JsonMembers.HaveSameNames(value, source))
            return null;
        byte[] rewritten = Encode(value.StartsWith(JsonSettings.EntityPrefix) ? Values : UnprefixedValues, Read(value));
        return !JsonMembers.IsObject(rewritten) || JsonMembers.HaveSameNames(value, rewritten)
            ? null
            : JsonMembers.Complete(value, rewritten, source);
    }

    /// <summary>Reads the value of a write. The members that its writer does not know are those of the original.</summary>
    /// <exception cref="BackingStoreRejectedException">The write changes a member that this silo's class lacks.</exception>
    public TEntity ReadChange(byte[] value, byte[]? original)
    {
        TEntity entity = Read(Complete(value, original) ?? value);
        if (CountDroppedFields(value) is > 0 and var dropped && dropped > CountDroppedFields(original))
        {
            throw new BackingStoreRejectedException(
                $"The value sets a member that the silo's {typeof(TEntity).Name} lacks. Deploy a new property to all silos first.");
        }

        if (!JsonMembers.IsObject(value) || (Write(entity) is var rewritten && !JsonMembers.IsObject(rewritten)))
            return entity;
        if (!value.AsSpan().SequenceEqual(rewritten) && JsonMembers.FindDropped(value, rewritten, original).FirstOrDefault() is { } name)
        {
            throw new BackingStoreRejectedException(
                $"The value sets '{name}', which the silo's {typeof(TEntity).Name} does not store. "
                + "Deploy a new property to all silos first, and save an entity that has domain events with EF Core.");
        }

        return entity;
    }

    /// <summary>Returns how many members a value in the Orleans format has set although this silo's class lacks them.</summary>
    private int CountDroppedFields(byte[]? value)
    {
        if (value is null || Values is not CodecForm<TEntity> || JsonMembers.IsObject(value))
            return 0;
        byte[] rewritten = Write(Read(value));
        return rewritten.Length < value.Length ? fields.CountSet(value) - fields.CountSet(rewritten) : 0;
    }

    private static byte[] Encode<T>(Form<T> form, T value)
    {
        ArrayBufferWriter<byte> buffer = new();
        form.Write(value, buffer);
        return buffer.WrittenSpan.ToArray();
    }
}
