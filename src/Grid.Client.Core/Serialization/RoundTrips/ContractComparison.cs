using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>Compares a value with its copy by their JSON contracts, which is all that a trimmed program knows. Not thread-safe.</summary>
internal sealed class ContractComparison
{
    /// <summary>They are found through their generic definition, so that trimming keeps them for every construction.</summary>
    private static readonly PropertyInfo[] Comparers =
    [
        typeof(Dictionary<,>).GetProperty("Comparer")!, typeof(HashSet<>).GetProperty("Comparer")!,
        typeof(SortedDictionary<,>).GetProperty("Comparer")!, typeof(SortedSet<>).GetProperty("Comparer")!,
        typeof(SortedList<,>).GetProperty("Comparer")!, typeof(ConcurrentDictionary<,>).GetProperty("Comparer")!,
        typeof(ImmutableDictionary<,>).GetProperty("KeyComparer")!, typeof(ImmutableHashSet<>).GetProperty("KeyComparer")!,
        typeof(ImmutableSortedDictionary<,>).GetProperty("KeyComparer")!, typeof(ImmutableSortedSet<>).GetProperty("KeyComparer")!,
    ];

    private static readonly Difference Comparer = new(static (member, _) =>
        $"{member} is read back with another comparer. Give a property's initializer that comparer, and add " +
        "[JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)] to the property");

    private static readonly Difference Hidden = new(static (member, format) =>
        $"{member} is not equal to its copy, so a member that is not public isn't stored. {format.MemberRemedy}");

    /// <summary>Whether the value has no ignored member and no collection, which <c>Equals</c> would compare by reference.</summary>
    private bool _isEquatable = true;

    /// <summary>Returns the first difference between a value and the copy that <paramref name="read"/> has returned, or null.</summary>
    public static Difference? Find<T>(JsonTypeInfo contract, T value, T copy, ReadOnlySpan<byte> written, Func<ReadOnlySpan<byte>, T> read)
    {
        ContractComparison comparison = new();
        if (comparison.Compare(contract, value, copy) is { } difference)
            return difference;

        // If two copies are equal, then Equals compares the members, including those that the contract lacks.
        bool canCompare = comparison._isEquatable && value is IEquatable<T> or ValueType;
        return canCompare && !Equals(value, copy) && Equals(copy, read(written)) ? Hidden : null;
    }

    private static object? ComparerOf(object collection)
    {
        Type type = collection.GetType();
        object? comparer = Array.Find(Comparers, one => TypeFacts.IsGeneric(type, one.DeclaringType!)) is { } definition
            ? ((PropertyInfo)type.GetMemberWithSameMetadataDefinitionAs(definition)).GetValue(collection)
            : null;
        return ReferenceEquals(comparer, StringComparer.Ordinal) && !type.Name.Contains("Sorted", StringComparison.Ordinal)
            ? EqualityComparer<string>.Default
            : comparer;
    }

    private static bool HaveOneComparer(object written, object read) =>
        ComparerOf(written) is not { } original || ComparerOf(read) is not { } copy || original.Equals(copy)
        || (original is not StringComparer && original.GetType() == copy.GetType());

    private Difference? Compare(JsonTypeInfo contract, object? written, object? read)
    {
        if (written is null || read is null)
            return ReferenceEquals(written, read) || written is JsonElement { ValueKind: JsonValueKind.Null } ? null : Difference.Value;
        if (JsonHooks.IsWrapper(contract) && Nullable.GetUnderlyingType(contract.Type) is { } underlying)
            return Compare(contract.Options.GetTypeInfo(underlying), written, read);
        if ((contract.Kind == JsonTypeInfoKind.Object || contract.Type == typeof(object)) && written.GetType() != read.GetType())
            return Difference.OfType(written.GetType(), contract.Type);
        if (contract.PolymorphismOptions is not null && written.GetType() == read.GetType())
            contract = contract.Options.GetTypeInfo(written.GetType());
        if (contract.Kind == JsonTypeInfoKind.Object)
            return CompareMembers(contract, written, read);
        if (written is string text)
            return text.Equals(read) ? null : Difference.Value;
        _isEquatable &= contract.Kind == JsonTypeInfoKind.None && written is not (Array or Memory<byte> or ReadOnlyMemory<byte>);
        if (contract.Kind != JsonTypeInfoKind.None && !HaveOneComparer(written, read))
            return Comparer;
        return (contract.Kind, written, read) switch
        {
            (JsonTypeInfoKind.Dictionary, IDictionary original, IDictionary copy) => CompareEntries(contract, original, copy),
            (JsonTypeInfoKind.Enumerable, IEnumerable original, IEnumerable copy) => CompareElements(contract, original, copy),
            _ when written.Equals(read) => null,
            _ => JsonSerializer.Serialize(written, contract) == JsonSerializer.Serialize(read, contract) ? null : Difference.Value,
        };
    }

    private Difference? CompareMembers(JsonTypeInfo contract, object written, object read)
    {
        Dictionary<string, KnownMember> members = KnownMembers.Of(contract);
        _isEquatable &= members.Count == contract.Properties.Count;
        foreach (KnownMember known in members.Values)
        {
            MemberInfo? declaration = known.Member.AttributeProvider as MemberInfo;
            bool mayBeIgnored = !known.IsRead || known.Member.ShouldSerialize is not null;
            if (known.Member.Get is not { } get || (mayBeIgnored && declaration is not null && StoredFormat.Json.Excludes(declaration)))
                _isEquatable = false;
            else if (Compare(known.Contract, get(written), get(read)) is { } difference)
                return declaration is null ? difference : difference.In(declaration);
        }

        return null;
    }

    private Difference? CompareEntries(JsonTypeInfo contract, IDictionary written, IDictionary read)
    {
        JsonTypeInfo values = contract.Options.GetTypeInfo(contract.ElementType!);
        foreach (DictionaryEntry entry in written)
        {
            if ((read.Contains(entry.Key) ? Compare(values, entry.Value, read[entry.Key]) : Difference.Value) is { } difference)
                return difference;
        }

        return written.Count == read.Count ? null : Difference.Value;
    }

    private Difference? CompareElements(JsonTypeInfo contract, IEnumerable written, IEnumerable read)
    {
        JsonTypeInfo elements = contract.Options.GetTypeInfo(contract.ElementType!);
        IEnumerator copies = read.GetEnumerator();
        using IDisposable? enumeration = copies as IDisposable;
        foreach (object? element in written)
        {
            if ((copies.MoveNext() ? Compare(elements, element, copies.Current) : Difference.Value) is { } difference)
                return difference;
        }

        return copies.MoveNext() ? Difference.Value : null;
    }
}
