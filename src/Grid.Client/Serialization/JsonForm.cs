using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.Client.Serialization;

/// <summary>Encodes types without an Orleans codec as UTF-8 JSON, with camel-case names that are read case-insensitively.</summary>
/// <remarks>This format is persisted. Every later release must be able to read it, and must produce the same bytes for a key.</remarks>
/// <param name="contract">A contract that is known to round-trip, or null for the default one.</param>
internal sealed class JsonForm<T>(JsonTypeInfo<T>? contract) : Form<T>
{
    private static ReadOnlySpan<byte> ByteOrderMark => [0xEF, 0xBB, 0xBF];

    [ThreadStatic]
    private static Utf8JsonWriter? _writer;

    private JsonTypeInfo<T>? _type = contract;
    private bool _isDoubtful;

    public JsonForm()
        : this(contract: null) => HotReload.Track(this, static form => form._type = null);

    public static JsonForm<T> Shared { get; } = new();

    /// <summary>Whether values begin with <see cref="JsonSettings.EntityPrefix"/>.</summary>
    public bool NeedsContract { get; init; }

    /// <summary>Whether objects end with <see cref="JsonSettings.ExplicitSuffix"/>.</summary>
    public bool IsExplicit { get; init; }

    /// <summary>Reads the values that are in the Orleans format, or is null.</summary>
    public Form<T>? Binary { get; init; }

    public bool HasDefaultContract { get; } = contract is null;

    public JsonSerializerOptions Options => _type?.Options ?? JsonSettings.Options;

    /// <summary>The model of an entity has its own checks.</summary>
    public override LossCheck? LossesOf(ReadOnlySpan<byte> written) => HasDefaultContract ? JsonSettings.Losses : null;

    public override void Write(T value, IBufferWriter<byte> destination)
    {
        if (_type is { } verified)
            Write(value, verified, destination);
        else
            WriteAndVerify(value, destination);
    }

    public override T Read(ReadOnlySpan<byte> source)
    {
        if (Binary is not null && OrleansGridSerializer.IsOrleans(source))
            return Binary.Read(source);
        if (source.StartsWith(ByteOrderMark))
            source = source[ByteOrderMark.Length..];
        try
        {
            return JsonSerializer.Deserialize(source, _type ?? ExamineForReading(source))!;
        }
        catch (JsonException) when (OrleansGridSerializer.IsOrleans(source))
        {
            throw new NotSupportedException(
                $"the data ({source.Length} bytes) was written by the Orleans serializer or is not a {typeof(T).Name}, and {typeof(T).Name} " +
                "has no Orleans codec now. Restore its [GenerateSerializer] and [Id(n)] attributes.");
        }
    }

    /// <summary>Refuses an entity that was written by its model's contract, if this one would silently skip some of its members.</summary>
    public static JsonTypeInfo<T> ExamineForReading(ReadOnlySpan<byte> source)
    {
        JsonTypeInfo<T> type = JsonSettings.Options.GetTypeInfo<T>();
        if (source.StartsWith(JsonSettings.EntityPrefix) && JsonLosses.Find(type) is { } loss)
            throw new NotSupportedException($"{loss} For an entity of EF Core, call AddGridEntityClient in this client instead.");
        return type;
    }

    /// <summary>Verifies that the first value is readable, or each value in full if the names of the type's fields leave a doubt.</summary>
    private void WriteAndVerify(T value, IBufferWriter<byte> destination)
    {
        JsonTypeInfo<T> type = JsonSettings.Options.GetTypeInfo<T>();
        if (!_isDoubtful && JsonLosses.FindCertain(type) is { } certain)
            throw new NotSupportedException(certain);
        _isDoubtful = _isDoubtful || JsonLosses.Find(type) is not null;
        using StagedWrite staged = new(destination);
        Write(value, type, staged.Writer);
        if (!_isDoubtful)
        {
            JsonSerializer.Deserialize(staged.Bytes, type);
            _type = type;
        }
        else if (JsonSettings.Losses.Find(value, staged.Bytes, Read) is { } loss)
        {
            throw new NotSupportedException($"{loss}.");
        }

        staged.Commit();
    }

    private void Write(T value, JsonTypeInfo<T> type, IBufferWriter<byte> destination)
    {
        if (value is not null && value.GetType() != typeof(T) && type.PolymorphismOptions is null
            && !typeof(T).IsValueType && type.Kind == JsonTypeInfoKind.Object)
        {
            throw new NotSupportedException(
                $"a {value.GetType().Name} would be read back as {typeof(T).Name} and lose its other members. " +
                $"Use a keyspace of {value.GetType().Name}, " +
                $"add [JsonDerivedType(typeof({value.GetType().Name}), \"name\")] to {typeof(T).Name}, " +
                "or add [GenerateSerializer] to both types and [Id(n)] to their members.");
        }

        if (type.Kind == JsonTypeInfoKind.None)
            destination.Write("\n"u8);
        else if (NeedsContract)
            destination.Write(JsonSettings.EntityPrefix[..1]);
        Utf8JsonWriter writer = _writer ?? new Utf8JsonWriter(destination, JsonSettings.Writer);
        _writer = null;
        writer.Reset(destination);
        Utf8JsonWriter? outer = JsonHooks.Writer;
        JsonHooks.Writer = writer;
        try
        {
            JsonSerializer.Serialize(writer, value, type);
            writer.Flush();
            if (IsExplicit && value is not null && type.Kind == JsonTypeInfoKind.Object)
                destination.Write(JsonSettings.ExplicitSuffix[1..]);
        }
        finally
        {
            // Drop the reference to the buffer. A converter that reenters the grid finds no cached writer and creates its own.
            writer.Reset(JsonSettings.Nowhere);
            _writer = writer;
            JsonHooks.Writer = outer;
        }
    }
}

/// <summary>The JSON serializer settings.</summary>
internal static class JsonSettings
{
    /// <summary>Includes fields, and writes NaN and infinity as strings.</summary>
    public static JsonSerializerOptions Options { get; } = Make();

    /// <summary>Detects the losses of <see cref="Options"/>.</summary>
    public static JsonLossCheck Losses { get; } = JsonLossCheck.For(Options);

    /// <summary>Begins an object that the default contract of its type cannot restore. Other JSON readers see only white space.</summary>
    public static ReadOnlySpan<byte> EntityPrefix => "\t{"u8;

    /// <summary>Ends an entity that has every member of its writer's class. The primary removes the white space.</summary>
    public static ReadOnlySpan<byte> ExplicitSuffix => "}\t"u8;

    /// <summary>The placeholder destination of an idle writer. Nothing is written to it.</summary>
    public static IBufferWriter<byte> Nowhere { get; } = new ArrayBufferWriter<byte>();

    public static JsonWriterOptions Writer { get; } = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true };

    private static JsonSerializerOptions Make()
    {
        JsonSerializerOptions options = new(JsonSerializerDefaults.Web)
        {
            IncludeFields = true,
            NumberHandling = JsonNumberHandling.AllowReadingFromString | JsonNumberHandling.AllowNamedFloatingPointLiterals,
            Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
            TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { JsonHooks.Install } },
        };
        options.MakeReadOnly();
        return options;
    }
}
