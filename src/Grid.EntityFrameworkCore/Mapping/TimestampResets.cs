using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Mapping;

/// <summary>Finds the timestamps that a value returns to their default, although a hook or the database may have set them.</summary>
/// <remarks>Such a value either resets the timestamp, or is from before it was set. Only the entry's version tells which. Thread-safe.</remarks>
internal sealed class TimestampResets
{
    private readonly IProperty[] _timestamps;
    private readonly (IPropertyBase Member, TimestampResets Resets)[] _nested;

    public TimestampResets(ITypeBase type, bool hasHooks)
    {
        _timestamps =
        [
            .. from column in type.StoredMembers().OfType<IProperty>()
               where column.ClrType == typeof(DateTime) || column.ClrType == typeof(DateTimeOffset)
               where column.GetAfterSaveBehavior() == PropertySaveBehavior.Save
               where hasHooks || column.ValueGenerated != ValueGenerated.Never
               select column,
        ];
        _nested =
        [
            .. from member in type.StoredMembers()
               where member.NestedType() is not null && !member.IsCollection
               let resets = new TimestampResets(member.NestedType()!, hasHooks)
               where resets.ArePossible
               select (member, resets),
        ];
    }

    public bool ArePossible => _timestamps.Length + _nested.Length > 0;

    public IEnumerable<IProperty> Find(object? before, object? after) => before is null || after is null || !ArePossible
        ? []
        : _timestamps.Where(column => column.IsDefaultIn(after) && !column.IsDefaultIn(before))
            .Concat(_nested.SelectMany(nested => nested.Resets.Find(nested.Member.ValueIn(before), nested.Member.ValueIn(after))));
}
