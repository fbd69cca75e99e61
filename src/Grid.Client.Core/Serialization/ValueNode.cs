using System.Text.Json.Serialization.Metadata;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.Client.Serialization;

/// <summary>An object in the JSON of a value. Its hashes are 0 for an empty value, such as null, zero or an empty string.</summary>
internal sealed class ValueNode(ValueTree tree, JsonTypeInfo contract, ValueNode? parent, ulong path, int start)
{
    public ValueTree Tree => tree;

    public Type Type => contract.Type;

    /// <summary>The nearest enclosing object.</summary>
    public ValueNode? Parent => parent;

    /// <summary>The hash of the member and the dictionary keys that lead here from the parent.</summary>
    public ulong Path => path;

    public int Start => start;

    public int End { get; set; }

    public ReadOnlySpan<byte> Json => tree.Json.AsSpan(Start..End);

    /// <summary>The object that was deserialized from this JSON, or serialized to it.</summary>
    public object? Instance { get; set; }

    /// <summary>The hash of the members with <c>[Key]</c>, or else of <c>Id</c>.</summary>
    public ulong Id { get; set; }

    /// <summary>The hash of the IDs of this object and its ancestors, because an ID can be unique only in its parent.</summary>
    public ulong QualifiedId => Id == 0 ? parent?.QualifiedId ?? 0 : ValueTree.Combine(parent?.QualifiedId ?? 0, Id);

    /// <summary>The hash of the known members.</summary>
    public ulong Content { get; set; }

    /// <summary>The known members that the JSON has, and whether deserialization creates a new instance for each.</summary>
    public List<(KnownMember Known, bool IsNew)> Members { get; } = [];

    /// <summary>The JSON of the members that the contract doesn't know, or null.</summary>
    public List<Range>? Unknown { get; set; }

    /// <summary>The name of the first unknown member that isn't null, or null.</summary>
    public string? FirstUnknown { get; set; }

    /// <summary>The same, but including the members that become extension data.</summary>
    public string? FirstUnmapped { get; set; }

    /// <summary>The name of the first member if it is unknown or a type discriminator, or null.</summary>
    public string? Leading { get; set; }

    /// <summary>An unknown member in a converter's JSON, which cannot be written back, or null.</summary>
    public string? Unwritable { get; set; }

    /// <summary>The members that the type would restore, but that the JSON lacks.</summary>
    public IEnumerable<KnownMember> Missing => KnownMembers.Of(contract).Values
        .Where(static known => known is { IsRead: true, Member.Get: not null })
        .Where(known => !Members.Exists(present => ReferenceEquals(present.Known, known)));

    /// <summary>Returns the instances that a copy of this object would share with it.</summary>
    public IEnumerable<(string Member, object Instance)> Parts() =>
        from present in Members
        where present.IsNew && Instance is not null
        let part = present.Known.Member.Get?.Invoke(Instance!)
        where part is not null && !(part is string text && ReferenceEquals(string.IsInterned(text), text))
        select (present.Known.Member.Name, part);

    /// <summary>Returns whether this object can be a later state of another one. It may have received its ID meanwhile.</summary>
    public bool MayContinue(ValueNode origin) => Type == origin.Type && (origin.Id == 0 || origin.Id == Id);
}
