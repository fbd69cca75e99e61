using System.Reflection;
using Grid.Client;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>Finds the assignments with which save hooks put a value that a silo lacks into a column of the stored type.</summary>
internal sealed class HookCheck(HostObjects objects, CallGraph setup, IEntityType stored, IEnumerable<MethodBase> hooks)
{
    private CallGraph Code => field ??= CallGraph.Of(objects, hooks, stored.WithNested().Select(static type => type.ClrType));

    private IEnumerable<IProperty> Columns => stored.WithNested().SelectMany(static type => type.GetProperties());

    /// <summary>Whether a hook evicts entries of the stored type.</summary>
    public bool EvictsStoredType => Code.Uses.Exists(use => use.Owner == typeof(GridBackingStoreExtensions)
        && use.Member.Name == nameof(GridBackingStoreExtensions.EvictAsync) && use.TypeArguments.Contains(stored.ClrType));

    /// <summary>Returns the first such column with the source of its value, or null.</summary>
    public (IProperty Column, MemberInfo Source)? FindWrongColumn()
    {
        foreach ((IProperty column, CallGraph value) in Assignments().Concat(Generators()))
        {
            if ((new CallerState(objects, setup) { IsStrict = true }.Find(value) ?? FindUnmapped(value)) is { } source)
                return (column, source);
        }

        return null;
    }

    /// <summary>One method often gets both the time and the user, and <see cref="ValueSources"/> does not separate its arguments.</summary>
    private static bool IsTimestamp(IProperty column) =>
        (Nullable.GetUnderlyingType(column.ClrType) ?? column.ClrType).Name is nameof(DateTime) or nameof(DateTimeOffset);

    private static bool SetsEntry(MemberUse use) =>
        (use.Member.Name == "set_CurrentValue" && use.Owner.IsAssignableTo(typeof(MemberEntry)))
        || (use.Member.Name == "set_Item" && use.Owner.IsAssignableTo(typeof(PropertyValues)));

    private static bool SetsMember(MemberUse use, IProperty column) => use.IsStore
        ? use.Member.Id() == column.FieldInfo?.Id() && !use.Caller.IsSpecialName
        : use.Member.Name == $"set_{column.Name}" && column.DeclaringType.ClrType.IsAssignableTo(use.Owner);

    private IEnumerable<(IProperty, CallGraph)> Assignments() =>
        from use in Code.Uses
        from column in Columns
        where !IsTimestamp(column) && (SetsMember(use, column) || SetsEntry(use))
        let sources = new ValueSources(Code, use)
        where !sources.SelectedTypes.Any(IsOtherRow) && (!SetsEntry(use) || sources.Names.Contains(column.Name))
        select (column, new CallGraph(objects, sources.Uses));

    private IEnumerable<(IProperty, CallGraph)> Generators() =>
        from column in Columns
        let methods = column.GetValueGeneratorFactory()?.Invoke(column, column.DeclaringType).GetType().GetRuntimeMethods() ?? []
        select (column, CallGraph.Of(objects, methods.Where(static method => method.Name is "Next" or "NextAsync" or "NextValue")));

    private MemberInfo? FindUnmapped(CallGraph value) => value.Uses.Find(use =>
        use is { IsStore: false, Member: FieldInfo { IsStatic: false } field } && IsStored(use.Owner)
        && !stored.WithNested().SelectMany(static type => type.GetMembers()).Any(member => member.FieldInfo?.Id() == field.Id())).Member;

    private bool IsStored(Type type) => stored.WithNested().Any(nested => nested.ClrType.IsAssignableTo(type));

    private bool IsOtherRow(Type type) => !IsStored(type) && stored.Model.GetEntityTypes().Any(row => row.ClrType.IsAssignableTo(type));
}
