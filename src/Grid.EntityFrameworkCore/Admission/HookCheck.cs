using System.Reflection;
using System.Reflection.Emit;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.Logging;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>Accepts the save hooks that use only rows, constants, the clock and a logger, such as timestamps and soft deletes.</summary>
/// <remarks>Those have the same effect on a silo as in the caller's scope, and a rollback undoes all of it.</remarks>
internal sealed class HookCheck
{
    private static readonly string[] PureNamespaces =
    [
        "Microsoft.EntityFrameworkCore", "Microsoft.Extensions.Logging", "System.Collections", "System.ComponentModel.DataAnnotations",
        "System.Globalization", "System.Linq", "System.Runtime.CompilerServices", "System.Runtime.ExceptionServices",
        "System.Runtime.InteropServices", "System.Security.Cryptography", "System.Text", "System.Threading.Tasks",
    ];

    private readonly Type[] _rowTypes;
    private readonly HashSet<FieldInfo?> _mappedFields;
    private readonly HookServices _services;

    public HookCheck(IModel model, HookServices services)
    {
        _services = services;
        ITypeBase[] types = [.. model.GetEntityTypes().SelectMany(ModelMembers.WithNested)];
        _rowTypes = [.. types.Select(static type => type.ClrType)];
        _mappedFields = [.. types.SelectMany(static type => type.GetMembers()).Select(static member => member.FieldInfo)];
    }

    /// <summary>Returns the first member that some hooks use and that is not known to be safe, or null.</summary>
    public MemberInfo? FindUnknown(MethodBase[] hooks)
    {
        Type[] receivers = [.. _rowTypes, .. _services.Classes, .. hooks.Select(static hook => hook.ReflectedType!)];
        return CodeReader.Walk(hooks, receivers).Select(static use => use.Member)
            .FirstOrDefault(member => !(member is FieldInfo field ? IsKnown(field) : IsKnown((MethodBase)member, receivers)));
    }

    private static bool IsConstant(FieldInfo field)
    {
        // The compiler names the field of a primary constructor's parameter <name>P, and does not make it read-only.
        if (!field.Name.EndsWith(">P", StringComparison.Ordinal))
            return field.IsInitOnly;
        return !CodeReader.Walk(field.DeclaringType!.GetMethods(CodeReader.Declared), [])
            .Any(use => use.Operation == OpCodes.Stfld && !use.Caller.IsConstructor && use.Member.HasSameMetadataDefinitionAs(field));
    }

    private bool IsKnown(MethodBase method, Type[] receivers)
    {
        Type type = method.DeclaringType!;

        // The walk covers the body of a lambda, but not a delegate from elsewhere or another context's transaction.
        if (type.IsAssignableTo(typeof(Delegate)))
            return method.IsConstructor;
        if (method.IsConstructor && type.IsAssignableTo(typeof(DbContext)))
            return false;
        if (method.IsApplicationCode())
            return !method.IsAbstract || CodeReader.Overrides(method, receivers).Any();
        if (type == typeof(IServiceProvider) || type == typeof(Activator) || method.Name == nameof(IServiceProvider.GetService))
            return false;
        return type.Namespace == nameof(System) || type == typeof(CancellationToken) || IsRow(type)
            || (type.IsAssignableTo(typeof(MemberInfo)) && (method.IsStatic || method.IsSpecialName))
            || Array.Exists(PureNamespaces, name => CodeReader.IsWithin(type.Namespace, name));
    }

    private bool IsKnown(FieldInfo field)
    {
        Type owner = field.DeclaringType!;
        Type type = field.FieldType;
        if (!field.IsApplicationCode() || owner.IsGenerated() || (owner.IsValueType && !field.IsStatic))
            return true;
        if (IsRow(owner) && !field.IsStatic)
            return _mappedFields.Any(mapped => mapped?.HasSameMetadataDefinitionAs(field) is true);
        return ((type.IsValueType || type == typeof(string) || _services.AreIn(field)) && IsConstant(field))
            || type == typeof(TimeProvider) || type.IsAssignableTo(typeof(ILogger)) || type.IsAssignableTo(typeof(IQueryable));
    }

    private bool IsRow(Type type) => Array.Exists(_rowTypes, type.IsAssignableFrom);
}
