using System.Buffers;
using System.Collections;
using System.Collections.Concurrent;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Grid.Client.Serialization.RoundTrips;
using Orleans.Serialization;
using Orleans.Serialization.Session;

namespace Grid.Client.Serialization;

/// <summary>Encodes a type with its Orleans codec. Also reads JSON, for values stored before the type had a codec.</summary>
/// <remarks>
/// Orleans has a codec for every abstract type and for some collections of any type, whether or not it can write their instances. The
/// values that it cannot write are JSON.
/// </remarks>
internal sealed class CodecForm<T>(Serializer<T> serializer, SerializerSessionPool sessions) : Form<T>
{
    private readonly Lazy<JsonForm<T>> _json = new();
    private readonly RoundTripCheck _check = new(StoredFormat.Binary);
    private readonly ConcurrentDictionary<Type, bool> _plainTypes = new();
    private readonly bool _mayBeJson = IsOpen(typeof(T)) || IsPlain(typeof(T), sessions);

    public SerializerSessionPool Sessions => sessions;

    /// <summary>Whether the declared type selects JSON, even for null and for an empty collection.</summary>
    public bool IsJson { get; private init; }

    /// <summary>A key keeps the format that its instance selects, because its bytes must never change.</summary>
    public override Form<T> Values =>
        field ??= IsPlain(typeof(T), sessions) ? new CodecForm<T>(serializer, sessions) { IsJson = true } : this;

    public override RoundTripCheck? CheckOf(ReadOnlySpan<byte> written) =>
        OrleansGridSerializer.IsOrleans(written) ? _check : _json.Value.CheckOf(written);

    public override void Write(T value, IBufferWriter<byte> destination)
    {
        if (!_mayBeJson)
        {
            WriteConcrete(value, destination);
            return;
        }

        // A derived type with a codec of its own keeps it, because JSON may not have its members.
        using StagedWrite staged = new(destination);
        if (IsJson && (value is null || _plainTypes.GetOrAdd(value.GetType(), IsPlain, sessions)))
            WriteJson(value, staged);
        else if (!TryWriteBinary(value, staged))
            _json.Value.Write(value, staged.Writer);
        staged.Commit();
    }

    public override T Read(ReadOnlySpan<byte> source) => source.IsEmpty || (OrleansGridSerializer.IsOrleans(source) && !IsCounter(source))
        ? serializer.Deserialize(source)!
        : _json.Value.Read(source);

    /// <summary>An increment writes decimal text, whose digits 0 and 8 look like an Orleans header, but not a number's.</summary>
    private static bool IsCounter(ReadOnlySpan<byte> source) => source[0] is (byte)'0' or (byte)'8' && NumberType<T>.Instance is not null;

    /// <summary>Returns the types that a collection or a tuple of .NET contains.</summary>
    /// <remarks>It selects stored bytes, so it must keep judging by the namespace.</remarks>
    private static Type[] PartsOf(Type type) => type.IsArray ? [type.GetElementType()!]
        : type.Namespace?.Split('.')[0] is "System" or "Microsoft" or "Orleans" or "OrleansCodeGen" or "Newtonsoft"
            || (type.Name.StartsWith('<') && type.IsAssignableTo(typeof(IEnumerable))) ? type.GenericTypeArguments
        : [];

    private static bool IsOpen(Type type) => type.IsAbstract || Array.Exists(PartsOf(type), IsOpen);

    /// <summary>Returns whether a type has a part without a codec. An abstract one has none if its declared derived types don't.</summary>
    private static bool IsPlain(Type type, SerializerSessionPool sessions)
    {
        if (PartsOf(type) is { Length: > 0 } parts)
            return Array.Exists(parts, part => IsPlain(part, sessions));
        if (!type.IsAbstract)
            return !HasCodec(type, sessions);
        return type.IsDefined(typeof(JsonDerivedTypeAttribute), inherit: false)
            && FindPolymorphism(type) is { UnknownDerivedTypeHandling: JsonUnknownDerivedTypeHandling.FailSerialization } declared
            && declared.DerivedTypes.All(derived => derived.DerivedType.IsAbstract || !HasCodec(derived.DerivedType, sessions));
    }

    private static JsonPolymorphismOptions? FindPolymorphism(Type type)
    {
        try
        {
            return JsonSettings.Options.GetTypeInfo(type).PolymorphismOptions;
        }
        catch (Exception invalid) when (invalid is InvalidOperationException or NotSupportedException)
        {
            // A write in JSON reports that the contract is invalid.
            return null;
        }
    }

    private static bool HasCodec(Type type, SerializerSessionPool sessions)
    {
        try
        {
            return sessions.CodecProvider.TryGetCodec(type) is not null;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // A write reports why a codec cannot be created.
            return failure is not CodecNotFoundException;
        }
    }

    private void WriteConcrete(T value, IBufferWriter<byte> destination)
    {
        try
        {
            serializer.Serialize(value, destination);
        }
        catch (CodecNotFoundException missing)
        {
            throw new NotSupportedException(
                $"{missing.Message.TrimEnd('.')}, which is part of this {typeof(T).Name}. " +
                "Add [GenerateSerializer] to that type and [Id(n)] to its members.", missing);
        }
    }

    private void WriteJson(T value, StagedWrite staged)
    {
        try
        {
            _json.Value.Write(value, staged.Writer);
        }
        catch (NotSupportedException)
        {
            staged.Discard();
            if (!TryWriteBinary(value, staged))
                throw;
        }
    }

    private bool TryWriteBinary(T value, StagedWrite staged)
    {
        try
        {
            serializer.Serialize(value, staged.Writer);
            return true;
        }
        catch (CodecNotFoundException)
        {
            staged.Discard();
            return false;
        }
    }
}
