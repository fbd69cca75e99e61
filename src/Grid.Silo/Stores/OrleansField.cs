using System.IO.Hashing;

namespace Grid.Silo.Stores;

/// <summary>Identifies a field within its object.</summary>
/// <param name="Level">The class in the hierarchy that declares it.</param>
/// <param name="Id">Its <c>[Id]</c>.</param>
/// <param name="Index">Distinguishes the elements of a collection, which share an ID.</param>
internal readonly record struct FieldPosition(int Level, uint Id, int Index);

/// <summary>A scalar or an object in the Orleans format. Immutable.</summary>
internal sealed class OrleansField
{
    private readonly Dictionary<FieldPosition, OrleansField> _members = [];

    /// <summary>A hash of the contents, or 0 if they are all null, zero or empty.</summary>
    private readonly ulong _digest;

    public OrleansField(byte[] scalar) => _digest = DigestOf(scalar);

    public OrleansField(Dictionary<FieldPosition, OrleansField> members)
    {
        _members = members;
        _digest = DigestOf([.. members.Values.SelectMany(static member => BitConverter.GetBytes(member._digest))]);
    }

    public static OrleansField Null { get; } = new(scalar: []);

    /// <summary>Returns whether this value has a field, at any depth, that another one lacks.</summary>
    public bool HasMoreThan(OrleansField other) =>
        _members.Any(member => !other._members.TryGetValue(member.Key, out OrleansField? same) || member.Value.HasMoreThan(same));

    /// <summary>Returns whether this value changes a field of an original, and that field is not among those that are kept.</summary>
    public bool ChangesMoreThan(OrleansField kept, OrleansField original) => _members.Any(member =>
    {
        OrleansField before = original._members.GetValueOrDefault(member.Key, Null);
        return kept._members.TryGetValue(member.Key, out OrleansField? same)
            ? member.Value.ChangesMoreThan(same, before)
            : member.Value._digest != before._digest;
    });

    private static ulong DigestOf(ReadOnlySpan<byte> bytes) => bytes.ContainsAnyExcept((byte)0) ? XxHash3.HashToUInt64(bytes) : 0;
}
