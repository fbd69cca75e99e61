using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Reflection;
using System.Text.Json;
using Grid.Formats.Queries;

namespace Grid.Client.Queries.Model;

/// <summary>How the shards read a stored type that they can compare.</summary>
/// <param name="Type">The type as which they read it.</param>
/// <param name="Plain">The scalar .NET type.</param>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
internal sealed record ScalarFormat(FieldType Type, Type Plain)
{
    public IReadOnlyList<KeyValuePair<string, long>> EnumNames { get; init; } = [];

    /// <summary>The only field of a strongly typed ID whose converter stores just that field.</summary>
    public FieldInfo? Wrapped { get; init; }

    /// <summary>Returns the format if the shards read the serializer's output as the serializer does, and otherwise null.</summary>
    public static ScalarFormat? Of(StoredType stored)
    {
        if (Scalars.FieldTypeOf(stored.ValueType) is not { } type)
            return stored.Kind == StoredKind.Converted ? OfWrapper(stored) : null;

        // The samples of an enum are all of its values, so they suffice to verify any converter.
        if (stored.Kind != StoredKind.Scalar && !stored.ValueType.IsEnum)
            return null;
        ScalarFormat format = new(type, stored.ValueType) { EnumNames = stored.ValueType.IsEnum ? NamesOf(stored) : [] };
        return format.EnumNames.Count <= QueryField.MaxEnumNames && format.Reads(stored, Scalars.SamplesOf(stored.ValueType)) ? format : null;
    }

    public QueryField ToField(IReadOnlyList<PathStep> path) => new(path, Type)
    {
        EnumNames = EnumNames,
        Zone = Plain == typeof(DateTime) || (Type == FieldType.Instant && !Scalars.LocalZone.IsUtc) ? Scalars.LocalZone : null,
    };

    /// <summary>Returns the scalar that a value of the stored type stands for.</summary>
    public object? Unwrap(object? value) => Wrapped is null || value is null ? value : Wrapped.GetValue(value);

    /// <summary>Returns whether a member of a strongly typed ID returns its only field.</summary>
    public bool IsValueOf(StoredType stored, MemberInfo member) => Wrapped is not null && (member.IsAutomatic()
        || WrappedSamples(stored, Plain)
            .All(sample => StoredType.TryRun(() => member.ValueOf(sample.Wrapper), out object? value) && sample.Value.Equals(value)));

    /// <summary>Returns the JSON of the first or second sample of the stored type, or null if the serializer rejects it.</summary>
    public string? SampleJson(StoredType stored, int variant) => Wrapped is null
        ? stored.TryWrite(Scalars.SamplesOf(Plain)[variant])
        : stored.TryWrite(WrappedSamples(stored, Plain)[variant].Wrapper);

    private static ScalarFormat? OfWrapper(StoredType stored)
    {
        if (stored.ValueType.AllFields().ToArray() is not [var field] || Scalars.FieldTypeOf(field.FieldType) is null
            || stored.For(field.FieldType).Scalar is not { } inner)
        {
            return null;
        }

        ScalarFormat format = inner with { Wrapped = field };
        (object Value, object Wrapper)[] samples = WrappedSamples(stored, inner.Plain), copies = WrappedSamples(stored, inner.Plain);
        bool isTransparent = samples.Length >= 2 && samples.All(sample => sample.Value.Equals(field.GetValue(sample.Wrapper))
            && copies.All(copy => sample.Wrapper.Equals(copy.Wrapper) == sample.Value.Equals(copy.Value)));
        return isTransparent && format.Reads(stored, [.. samples.Select(static sample => sample.Wrapper)]) ? format : null;
    }

    private static (object Value, object Wrapper)[] WrappedSamples(StoredType stored, Type plain) =>
    [
        .. from value in Scalars.SamplesOf(plain)
           let wrapper = stored.For(plain).TryWrite(value) is { } json && stored.TryRead(json, out object? read) ? read : null
           where wrapper is not null
           select (value, wrapper),
    ];

    /// <summary>Returns the names that the serializer writes, and the declared names if it also reads those.</summary>
    private static List<KeyValuePair<string, long>> NamesOf(StoredType stored)
    {
        List<KeyValuePair<string, long>> names = [];
        foreach (object value in Enum.GetValues(stored.ValueType))
        {
            if (stored.TryWrite(value) is ['"', ..] json)
                names.Add(new(JsonElement.Parse(json).GetString()!, NumberOf(value)));
        }

        foreach (string name in Enum.GetNames(stored.ValueType))
        {
            if (names.Exists(known => known.Key.Equals(name, StringComparison.OrdinalIgnoreCase)))
                continue;
            if (stored.TryRead($"\"{name}\"", out object? value) && value is not null)
                names.Add(new(name, NumberOf(value)));
            else if (names.Count == 0)
                break;
        }

        return names;

        static long NumberOf(object value) => (long)(Int128)Convert.ToDecimal(value, CultureInfo.InvariantCulture);
    }

    private bool Reads(StoredType stored, object[] samples)
    {
        QueryField field = ToField([]);
        int verified = 0;
        foreach (object? sample in stored.Type.Zero() is null ? [.. samples, null] : (object?[])samples)
        {
            if (stored.TryWrite(sample) is not { } json || !stored.TryRead(json, out object? read))
                continue;
            QueryValue atShard = StoredScalar.DefaultOf(field, new PathStep("", Missing: MissingValue.Json, DefaultJson: json))!.Value;
            if (Scalars.ToValue(Unwrap(read)) is not { } expected || !OrderedKey.Of(expected).SequenceEqual(OrderedKey.Of(atShard)))
                return false;
            verified++;
        }

        return verified > 0;
    }
}
