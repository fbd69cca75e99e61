using System.Text.Json.Nodes;
using Grid.Client;
using Grid.Client.Serialization;
using Grid.Client.Stores;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>Finds the values whose writers have another class than the silo, or a serializer that omits columns. Thread-safe.</summary>
internal sealed class WriterCheck<TKey, TEntity>(IEntityType type, EntityCodec<TKey, TEntity> codec, IOrleansFields fields)
    where TKey : notnull
    where TEntity : class
{
    private const string UseModel = "Call AddGridEntityClient in the writer, and use the default serializer";

    private readonly bool _hasIgnoreAttributes =
        type.WithNested().SelectMany(ModelMembers.StoredMembers).Any(static member => member.IsIgnored() || member.IsConditional());

    /// <summary>A column that the Orleans codec or the application's own serializer never writes, or null.</summary>
    private readonly Lazy<IPropertyBase?> _unserialized = new(
        () => (codec.Values is JsonForm<TEntity> json ? json.Binary : codec.Values) is { } form
            ? SerializerProbe.FindOmitted<TEntity>(type, form.Encode)
            : null,
        LazyThreadSafetyMode.PublicationOnly);

    /// <summary>Returns whether a value lacks members that the silo writes.</summary>
    public bool IsPartial(ReadOnlySpan<byte> value)
    {
        byte[] rewritten = codec.Write(codec.Read(value));
        if (value.SequenceEqual(rewritten))
            return false;
        if (JsonMembers.IsObject(value))
            return codec.Complete(value, rewritten) is not null;
        return codec.Values is CodecForm<TEntity>
            ? fields.HasMoreThan(rewritten, value.ToArray())
            : codec.Values is JsonForm<TEntity> || rewritten.Length > value.Length;
    }

    /// <summary>Returns the reason why a value does not show which columns its writer has changed, or null.</summary>
    /// <param name="value">The value as it was sent.</param>
    /// <param name="current">The value that it replaces, which is empty if there is none.</param>
    public string? FindAmbiguity(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current)
    {
        bool isJson = JsonMembers.IsObject(value);
        if (_unserialized.Value is { } unserialized && !(isJson && codec.Values is JsonForm<TEntity>))
            return $"the serializer omits {unserialized.FullName()}, so a change of its column would be lost. {UseModel}";
        if (isJson)
            return Describe(FindOmitted(value, current).FirstOrDefault());
        return !current.IsEmpty && IsPartial(value) && FindReset(type, codec.Read(value), codec.Read(current)) is { } name
            ? $"the value is from an older {typeof(TEntity).Name}, and would reset {name}. Write it with the current class, or use JSON"
            : null;
    }

    /// <summary>Checks a value that no primary has compared with its row, such as an unsaved entry that version 0.4.0 stored.</summary>
    /// <exception cref="BackingStoreRejectedException">It is unknown whether the value clears a column.</exception>
    public void CheckCleared(byte[] value, byte[] row)
    {
        if (JsonMembers.IsObject(value) && Describe(FindOmitted(value, row).FirstOrDefault(static member => !member.IsIgnored())) is { } reason)
            throw new BackingStoreRejectedException(reason);
    }

    /// <summary>Checks that the entity that was read from a value has all of its writer's changes.</summary>
    /// <exception cref="BackingStoreRejectedException">The value changes a member that this silo's class lacks.</exception>
    public void CheckDropped(byte[] value, TEntity entity, byte[]? original)
    {
        byte[] rewritten = codec.Write(entity);
        bool isJson = JsonMembers.IsObject(value);
        if (JsonMembers.TrimSuffix(value).SequenceEqual(rewritten) || isJson != JsonMembers.IsObject(rewritten))
            return;
        if (isJson && JsonMembers.FindDropped(value, rewritten, original).FirstOrDefault() is { } name)
        {
            throw new BackingStoreRejectedException(
                $"The value sets '{name}', which the silo's {typeof(TEntity).Name} does not store. "
                + "Deploy a new property to all silos first. Save an entity with domain events with EF Core, and use AddGridEntityCache.");
        }

        if (!isJson && DropsFields(value, rewritten, original))
        {
            throw new BackingStoreRejectedException(
                $"The value sets a member that the silo's {typeof(TEntity).Name} lacks. Deploy a new property to all silos first.");
        }
    }

    private static string? Describe(IPropertyBase? omitted) => omitted is null
        ? null
        : $"the value omits {omitted.FullName()}, so it is unknown whether its writer has changed it. {UseModel}, or write the member";

    /// <summary>Returns a member that has changed to its default, or to the value that its class initializes it with.</summary>
    private static string? FindReset(ITypeBase type, object value, object current)
    {
        object? blank = type.ClrType.GetConstructor([])?.Invoke(null);
        return type.StoredMembers().Where(member => !member.IsSameIn(value, current)).Select(member => member.ValueIn(value) switch
        {
            var own when own is null || own.Equals(member.Sentinel) || (blank is not null && member.IsSameIn(value, blank)) => member.Name,
            { } own when member.NestedType() is { } nested && member.ValueIn(current) is { } old =>
                member.IsCollection ? member.Name : FindReset(nested, own, old),
            _ => null,
        }).FirstOrDefault(static name => name is not null);
    }

    private IEnumerable<IPropertyBase> FindOmitted(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current)
    {
        bool isCompleted = codec.Values is JsonForm<TEntity>;
        if (isCompleted && value.EndsWith(JsonSettings.ExplicitSuffix))
            return [];
        bool hasNames = JsonMembers.IsObject(current);
        if (!_hasIgnoreAttributes && (isCompleted || current.IsEmpty || (hasNames && JsonMembers.HaveSameNames(value, current))))
            return [];
        WrittenObject replaced = current.IsEmpty ? default : new(codec.Read(current), JsonNode.Parse(hasNames ? current : ToJson(current)));
        return OmittedMembers.Find(type, new WrittenObject(codec.ReadChange(value, current), JsonNode.Parse(value)), replaced);
    }

    /// <summary>A type with an Orleans codec also accepts JSON, which cannot be completed from a binary value.</summary>
    private byte[] ToJson(ReadOnlySpan<byte> binary) => JsonForm<TEntity>.Shared.Encode(codec.Read(binary));

    /// <summary>In the application's own format, only the length shows that a value has further members.</summary>
    private bool DropsFields(byte[] value, byte[] rewritten, byte[]? original)
    {
        if (codec.Values is not CodecForm<TEntity>)
            return rewritten.Length < value.Length;
        return fields.ChangesMoreThan(value, rewritten, original is null || JsonMembers.IsObject(original) ? null : original);
    }
}
