using System.Diagnostics.CodeAnalysis;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Writing;

/// <summary>Rejects a change that was derived from an older state of its row. No retry of that change can succeed.</summary>
[SuppressMessage("Design", "CA1064", Justification = "It becomes the result of a batch, and never reaches the application.")]
internal sealed class RowConflictException(string message) : Exception(message);

/// <summary>Compares the columns that a write changes with the values that Grid expects them to have.</summary>
internal static class RowConflicts
{
    /// <summary>Returns a member that both a write and another writer have changed, or null.</summary>
    /// <param name="type">The type of the four objects.</param>
    /// <param name="original">The value that the write has replaced.</param>
    /// <param name="value">The new value.</param>
    /// <param name="expected">The original as the database has stored it, for example after rounding.</param>
    /// <param name="row">The current row.</param>
    public static IPropertyBase? Find(ITypeBase type, object original, object value, object expected, object row)
    {
        foreach (IPropertyBase member in type.StoredMembers())
        {
            if (!ChangeMerger.IsChanged(member, original, value) || member.IsSameIn(expected, row))
                continue;
            if (NestedIn(member, original, value, expected, row) is not { } parts)
                return member;
            if (Find(member.NestedType()!, parts[0], parts[1], parts[2], parts[3]) is { } nested)
                return nested;
        }

        return null;
    }

    /// <summary>Turns the row that a write has left into the one that the next write expects. The parameters are as for Find.</summary>
    /// <remarks>The next writer has not seen the row, so a change of any column that this write has not set is still unexpected.</remarks>
    public static void Expect(ITypeBase type, object original, object value, object expected, object row)
    {
        foreach (IPropertyBase member in type.StoredMembers().Where(member => !member.IsSameIn(expected, row)))
        {
            if (NestedIn(member, original, value, expected, row) is { } parts)
            {
                Expect(member.NestedType()!, parts[0], parts[1], parts[2], parts[3]);
                member.SetIn(row, parts[3]);
            }
            else if (member is not IProperty { IsConcurrencyToken: true } && member.IsSameIn(original, value))
            {
                member.SetIn(row, member.ValueIn(expected));
            }
        }
    }

    /// <summary>Returns the owned or complex object of each instance, or null unless each has exactly one.</summary>
    private static object[]? NestedIn(IPropertyBase member, params object[] instances)
    {
        object[] parts = member.NestedType() is null || member.IsCollection ? [] : [.. instances.SelectMany(member.TargetsIn)];
        return parts.Length == instances.Length ? parts : null;
    }
}
