using System.ComponentModel.DataAnnotations;
using System.IO.Hashing;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.Client.Serialization;

/// <summary>A member of a JSON contract, which may be ignored or computed.</summary>
/// <param name="Member">The member.</param>
/// <param name="IsRead">Whether deserialization uses its JSON.</param>
/// <param name="IsId">Whether it has <c>[Key]</c> or, if no member does, is named <c>Id</c>.</param>
internal sealed record KnownMember(JsonPropertyInfo Member, bool IsRead, bool IsId)
{
    public ulong NameHash { get; } = XxHash3.HashToUInt64(MemoryMarshal.AsBytes(Member.Name.AsSpan()));

    /// <summary>The contract of its value, with the member's own converter.</summary>
    public JsonTypeInfo Contract => field ??=
        (Member.CustomConverter is { } own ? new JsonSerializerOptions(Member.Options) { Converters = { own } } : Member.Options)
        .GetTypeInfo(Member.PropertyType);
}

/// <summary>Resolves the names in a JSON object as the deserializer does. Thread-safe.</summary>
internal static class KnownMembers
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, Dictionary<string, KnownMember>> Contracts = [];

    /// <summary>Returns the members of a contract by name, without its extension data.</summary>
    public static Dictionary<string, KnownMember> Of(JsonTypeInfo contract) => Contracts.GetValue(contract, Describe);

    /// <summary>Consumes the type discriminator after the start of an object. Returns its name, or null if there is none.</summary>
    /// <param name="reader">The reader.</param>
    /// <param name="contract">The declared contract.</param>
    /// <param name="derived">The contract that the discriminator selects, or null if there is none or it isn't declared.</param>
    public static string? ReadDiscriminator(ref Utf8JsonReader reader, JsonTypeInfo contract, out JsonTypeInfo? derived)
    {
        derived = null;
        if (contract.PolymorphismOptions is not { TypeDiscriminatorPropertyName: var name } types)
            return null;
        Utf8JsonReader first = reader;
        if (!first.Read() || first.TokenType != JsonTokenType.PropertyName || !first.ValueTextEquals(name))
            return null;
        first.Read();
        object? value = first.TokenType == JsonTokenType.Number ? first.GetInt32() : first.GetString();
        if (types.DerivedTypes.FirstOrDefault(type => Equals(type.TypeDiscriminator, value)).DerivedType is { } selected)
            derived = contract.Options.GetTypeInfo(selected);
        reader = first;
        return name;
    }

    private static Dictionary<string, KnownMember> Describe(JsonTypeInfo contract)
    {
        bool hasKey = contract.Properties.Any(IsKey);
        return contract.Properties.Where(static member => !member.IsExtensionData).ToDictionary(
            static member => member.Name,
            member => new KnownMember(
                member,
                IsRead: member.Set is not null || member.AssociatedParameter is not null || JsonHooks.IsPopulated(contract, member),
                IsId: hasKey ? IsKey(member) : (member.AttributeProvider as MemberInfo)?.Name.ToUpperInvariant() is "ID"),
            contract.Options.PropertyNameCaseInsensitive ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal);
    }

    private static bool IsKey(JsonPropertyInfo member) => (member.AttributeProvider as MemberInfo)?.IsDefined(typeof(KeyAttribute)) is true;
}
