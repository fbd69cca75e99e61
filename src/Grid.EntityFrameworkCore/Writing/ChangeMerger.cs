using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Writing;

/// <summary>Gives a tracked row the members in which a written value differs from its original, and leaves all others alone.</summary>
internal static class ChangeMerger
{
    /// <returns>Whether the writer has changed any member.</returns>
    public static bool Merge(EntityEntry row, IEnumerable<IPropertyBase> members, object original, object value)
    {
        bool isChanged = false;
        foreach (IPropertyBase member in members)
        {
            if (!IsChanged(member, original, value))
                continue;
            isChanged = true;
            if (member is INavigation owned && TryMergeOwned(row, owned, original, value))
                continue;
            row.Member(member).CurrentValue = Merged(member, row.Entity, original, value);
        }

        return isChanged;
    }

    public static bool IsChanged(IPropertyBase member, object original, object value) =>
        (member as IProperty)?.GetAfterSaveBehavior() != PropertySaveBehavior.Ignore && !member.IsSameIn(original, value);

    /// <summary>Changes owned entities in place, which keeps their shadow properties. Returns false if they must be replaced.</summary>
    private static bool TryMergeOwned(EntityEntry owner, INavigation navigation, object original, object value)
    {
        object[] rows = TargetsIn(owner.Entity);
        object[] originals = TargetsIn(original);
        object[] values = TargetsIn(value);
        if (rows.Length == 0 || rows.Length != originals.Length || rows.Length != values.Length)
            return false;

        // Positions identify the elements only if no other writer has changed the collection.
        if (navigation.IsCollection && !navigation.IsSameIn(owner.Entity, original))
            return false;
        for (int i = 0; i < rows.Length; i++)
        {
            EntityEntry row =
                navigation.IsCollection ? owner.Collection(navigation).FindEntry(rows[i])! : owner.Reference(navigation).TargetEntry!;
            Merge(row, row.Metadata.StoredMembers()
                .Where(static member => (member as IProperty)?.IsPrimaryKey() is not true), originals[i], values[i]);
        }

        return true;

        object[] TargetsIn(object instance) => [.. navigation.TargetsIn(instance)];
    }

    /// <summary>Returns a member's new value. A complex one gets the row's values for the members that the writer has not changed.</summary>
    private static object? Merged(IPropertyBase member, object row, object original, object value)
    {
        object? written = member.ValueIn(value);
        if (member is IComplexProperty { IsCollection: false } complex
            && written is not null && member.ValueIn(row) is { } stored && member.ValueIn(original) is { } before)
        {
            foreach (IPropertyBase inner in complex.ComplexType.StoredMembers())
                inner.SetIn(written, IsChanged(inner, before, written) ? Merged(inner, stored, before, written) : inner.ValueIn(stored));
        }

        return written;
    }
}
