using Grid.Client.Serialization;

namespace Grid.Client.TypeChanges;

/// <summary>The values with unknown members that were read from one entry, by the type that they were read as. Not thread-safe.</summary>
internal sealed class EntryReads
{
    /// <summary>The latest read of each field. The tree is null if it had no unknown member.</summary>
    public Dictionary<string, Dictionary<Type, ValueTree?>> Fields { get; } = [];

    /// <summary>The field of each read, which is null for an element without an address.</summary>
    public Dictionary<ValueTree, string?> Places { get; } = [];

    /// <summary>An unknown member of those elements, by their ID. The one without an ID stands for all of them.</summary>
    public Dictionary<(Type Type, ulong? Id), string> Doubts { get; } = [];

    public void Add(string? field, Type type, ValueTree? tree)
    {
        if (tree is not null)
            Places[tree] = field;
        if (field is not null)
        {
            Fields.TryAdd(field, []);
            Fields[field][type] = tree;
        }
        else if (tree?.FirstUnknown is { } member)
        {
            Doubts.TryAdd((type, null), member);
            Doubts.TryAdd((type, tree.Root?.Id ?? 0), member);
        }
    }
}

/// <summary>The values that a write can replace: the one in its field or, if that was not read, the elements without an address.</summary>
/// <param name="Reads">The entry's reads, or null if the write replaces none of them.</param>
/// <param name="Field">The field, as in <see cref="ValuePlace"/>.</param>
/// <param name="Type">The declared type of the value.</param>
internal readonly record struct WriteTarget(EntryReads? Reads, string? Field, Type Type)
{
    /// <summary>Whether the value is the entry itself. A hash field is only a position, like a dictionary's key.</summary>
    public bool IsEntry => Field == "";

    public ValueTree? Replaced => Field is null ? null : Reads?.Fields.GetValueOrDefault(Field)?.GetValueOrDefault(Type);

    public EntryReads? Elements => Field is not null && Reads?.Fields.ContainsKey(Field) is true ? null : Reads;

    public bool MayReplace(ValueTree tree) =>
        Reads?.Places.TryGetValue(tree, out string? field) is true && (field == Field || (field is null && Elements is not null));

    /// <summary>Returns an unknown member of an element that an object, or without one any value, may be a changed copy of.</summary>
    public string? FindDoubt(ValueNode? node) =>
        Elements?.Doubts.GetValueOrDefault((Type, node?.Id)) ?? Elements?.Doubts.GetValueOrDefault((Type, (ulong?)0));
}
