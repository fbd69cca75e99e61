using System.Data.Common;
using System.Reflection;
using System.Reflection.Emit;
using System.Text.RegularExpressions;
using Grid.Client;
using Grid.EntityFrameworkCore.Mapping;
using Grid.EntityFrameworkCore.Writing;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>The reason why a silo cannot save through a context.</summary>
/// <param name="Reason">The cause, as a clause.</param>
/// <param name="AffectsLoads">Whether the silo could also read another database than the caller's.</param>
internal sealed record ContextProblem(string Reason, bool AffectsLoads = false)
{
    /// <summary>Returns the error for the refused calls, with its remedy.</summary>
    public string Describe(IEntityType type) => $"Grid cannot {(AffectsLoads ? "load or write" : "write")} {type.ClrType.Name}, "
        + $"because {Reason}. {ContextCheck.Remedy}, or give the store a plain context";
}

/// <summary>
/// Finds the contexts whose saves depend on their caller. A silo saves later, for many callers at once, and can roll back.
/// </summary>
/// <param name="objects">The host's objects.</param>
/// <param name="contextType">The type under which the context is registered.</param>
/// <param name="stored">The store's entity type.</param>
/// <param name="mode">The store's mode.</param>
internal sealed partial class ContextCheck(HostObjects objects, Type contextType, IEntityType stored, BackingStoreMode mode)
{
    public const string Remedy = "Save it with EF Core, and cache it with AddGridEntityCache";

    private static readonly string[] Redirections =
        ["set_ConnectionString", "SetConnectionString", "SetDbConnection", "ChangeDatabase", "HasDefaultSchema", "ToTable"];

    private static readonly Type[] ConnectionTypes = [typeof(string), typeof(DbConnection), typeof(DbDataSource)];

    [GeneratedRegex(@"\bsearch_path\b|\bSET\s+(?:ROLE|SCHEMA)\b|\A\s*USE\s", RegexOptions.IgnoreCase)]
    private static partial Regex SwitchesSchema { get; }

    private DbContext Context => (DbContext)objects.Roots[0];

    private CallGraph Creation => field ??= CallGraph.Of(objects, CreationMethods());

    private CallGraph Setup => field ??= CallGraph.Of(objects, [.. CreationMethods(), .. InterceptorMethods()]);

    /// <summary>Returns the reason why a silo cannot use the context in the store's mode, or null.</summary>
    public ContextProblem? FindProblem()
    {
        bool writes = mode != BackingStoreMode.ReadOnly;
        try
        {
            if (new CallerState(objects, Setup).FindInInputs(SelectsDatabase) is { } tenant)
                return new($"the code that selects the database of {contextType.Name} uses {NameOf(tenant)}", AffectsLoads: true);
            return writes ? FindInSave() : null;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // Code can refer to a missing assembly, and reading a static field runs its initializer.
            return writes ? new($"the code of {contextType.Name} cannot be checked: {failure.Message.TrimEnd('.')}") : null;
        }
    }

    private static string NameOf(MemberInfo member) =>
        $"{member.DeclaringType!.Name.Split('`')[0]}.{member.Name.TrimStart('<').Split('>')[0]}"
            .Replace(".get_", ".", StringComparison.Ordinal);

    /// <summary>Returns the delegates that a method creates if it subscribes to an event of the context or its change tracker.</summary>
    private static IEnumerable<MethodBase> EventHandlers(List<MemberUse> setup) =>
        from uses in setup.GroupBy(static use => use.Caller)
        where uses.Any(static use => use.Member.Module == typeof(DbContext).Module && use.Member.Name is ['a', 'd', 'd', '_', ..])
        from use in uses
        where use.Operation == OpCodes.Ldftn || use.Operation == OpCodes.Ldvirtftn
        select (MethodBase)use.Member;

    private static bool ChangesSql(MemberUse use) => use.Member.Name == "set_CommandText";

    /// <summary>Returns whether a call passes a connection to a provider, as <c>UseNpgsql</c> does.</summary>
    private static bool PassesConnection(MemberUse use) =>
        use.Member is MethodInfo { Name: ['U', 's', 'e', ..] } method && method.GetParameters() is [var builder, var connection, ..]
        && builder.ParameterType.IsAssignableTo(typeof(DbContextOptionsBuilder))
        && ConnectionTypes.Any(connection.ParameterType.IsAssignableTo);

    /// <summary>Options that an interceptor builds belong to another context.</summary>
    private bool SelectsDatabase(MemberUse use) => (PassesConnection(use) && Creation.Contains(use.Caller))
        || (Redirections.Any(use.Member.Name.StartsWith) && !use.Member.IsApplicationCode())
        || (ChangesSql(use) && CodeReader.LiteralsOf(use.Caller).Any(SwitchesSchema.IsMatch));

    private ContextProblem? FindInSave()
    {
        if (new CallerState(objects, Setup).FindInInputs(ChangesSql) is { } session)
            return new($"an interceptor of {contextType.Name} builds SQL from {NameOf(session)}, which a silo lacks");
        MethodBase[] hooks = [.. SaveHooks.MethodsOf(Context), .. OptionalHooks(), .. EventHandlers(Setup.Uses), .. ValueGenerators()];
        HookCheck[] classes = [.. hooks.GroupBy(static method => method.ReflectedType, (_, own) => new HookCheck(objects, stored, own))];
        bool savesOtherTypes = Array.Exists(classes, static hook => hook.CanTrackMore);
        foreach (HookCheck hook in classes.Where(hook => savesOtherTypes || !hook.HandlesOnlyOtherTypes))
        {
            if ((new CallerState(objects, Setup).Find(hook.Code) ?? hook.FindUnmapped()) is { } state)
                return new($"a save hook of {contextType.Name} uses {NameOf(state)}, but would run without the caller");
            if (hook.FindEffect(mayEvict: mode == BackingStoreMode.WriteBehind) is { } effect)
                return new($"a save hook of {contextType.Name} uses {NameOf(effect)}, but would run before the commit");
        }

        return null;
    }

    /// <summary>Returns the hooks of the interceptors that the setup can add, if that can depend on the caller.</summary>
    private IEnumerable<MethodBase> OptionalHooks() =>
        new CallerState(objects, Setup).FindInInputs(static use => use.Member.Name == "AddInterceptors") is null
            ? []
            : Setup.Uses.SelectMany(static use => use.TypeArguments.Append(use.Owner)).Distinct().SelectMany(SaveHooks.MethodsOf);

    private IEnumerable<MethodBase> ValueGenerators() =>
        from column in stored.WithNested().SelectMany(static type => type.GetProperties())
        from method in column.GetValueGeneratorFactory()?.Invoke(column, column.DeclaringType).GetType().GetRuntimeMethods() ?? []
        where method.Name.StartsWith("Next", StringComparison.Ordinal)
        select method;

    private IEnumerable<MethodBase> InterceptorMethods() => objects.Roots.Skip(1)
        .SelectMany(static interceptor => interceptor.GetType().GetRuntimeMethods())
        .Where(static method => method.IsVirtual).Except(SaveHooks.MethodsOf(Context));

    private IEnumerable<MethodBase> CreationMethods()
    {
        Type[] registered =
        [
            contextType, typeof(DbContextOptions<>).MakeGenericType(contextType),
            typeof(IDbContextOptionsConfiguration<>).MakeGenericType(contextType),
        ];
        return
        [
            .. objects.Roots.SelectMany(static root => root.GetType().GetConstructors(CodeReader.Declared)),
            .. Context.GetType().GetRuntimeMethods().Where(static method => method.Name is "OnConfiguring" or "OnModelCreating"),
            .. registered.SelectMany(type => objects.RegistrationsOf(type).Where(service => service.ServiceType == type))
                .SelectMany(HostObjects.CodeOf),
        ];
    }
}
