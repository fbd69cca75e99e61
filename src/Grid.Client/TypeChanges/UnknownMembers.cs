using System.Text.Json;
using Grid.Client.Serialization;

namespace Grid.Client.TypeChanges;

/// <summary>Finds the stored members that a type doesn't know, by comparing a value's bytes with those that the type writes back.</summary>
/// <remarks>The bytes of a type that hasn't changed are equal, so it costs one serialization and no parsing.</remarks>
internal static class UnknownMembers
{
    /// <summary>Returns false for types without members, such as strings and numbers.</summary>
    public static bool ArePossible<T>() => Traits<T>.HasMembers;

    /// <summary>Describes a value that was just deserialized. Returns null if its type knows all stored members.</summary>
    public static ValueNode? Find<T>(Form<T> form, ReadOnlySpan<byte> stored, T value)
    {
        if (!ArePossible<T>() || value is null)
            return null;
        form = form.Effective;

        // The primary of an entity completes it from the database's model.
        if (form is JsonForm<T> { HasDefaultContract: false })
            return null;
        ScratchWriter rewritten = ScratchWriter.Take();
        try
        {
            if (!TryWrite(form, value, rewritten) || stored.SequenceEqual(rewritten.Memory.Span))
                return null;
            return Compare(form, stored, rewritten.Memory.Span, value) is { HasUnknown: true } origin ? origin : null;
        }
        finally
        {
            rewritten.Return();
        }
    }

    private static ValueNode? Compare<T>(Form<T> form, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> rewritten, T value)
    {
        if (form is CodecForm<T> codec && OrleansGridSerializer.IsOrleans(stored))
            return ValueNode.Opaque(value, MemberPaths.FindMissing(stored, rewritten, codec.Sessions));
        if (MemberPaths.TryParse(stored) is not { } json)
        {
            bool isShorter = form is SerializedForm<T> && rewritten.Length < stored.Length;
            return ValueNode.Opaque(value, isShorter ? $"({stored.Length - rewritten.Length} bytes)" : null);
        }

        // A type with a codec still reads the JSON that was stored before it had one.
        if (MemberPaths.TryParse(rewritten) is not { } known)
            return form is CodecForm<T> ? Find(JsonForm<T>.Shared, stored, value) : null;
        ValueNode origin = new(known, value, form is SerializedForm<T> ? null : typeof(T));
        origin.CompareWith(json);
        return origin;
    }

    /// <summary>A type that is only read doesn't have to be serializable. A write reports the error itself.</summary>
    private static bool TryWrite<T>(Form<T> form, T value, ScratchWriter destination)
    {
        try
        {
            form.Write(value, destination);
            return true;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            return false;
        }
    }

    private static class Traits<T>
    {
        public static readonly bool HasMembers = Form<T>.BuiltIn is null && NumberType<T>.Instance is null
            && Type.GetTypeCode(Nullable.GetUnderlyingType(typeof(T)) ?? typeof(T)) == TypeCode.Object
            && typeof(T) != typeof(JsonElement);
    }
}
