using System.Data.Common;
using System.Reflection;
using System.Reflection.Emit;
using Grid.EntityFrameworkCore.Caching;
using Grid.EntityFrameworkCore.Writing;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>The reason why a silo cannot save through a context.</summary>
/// <param name="Reason">The cause, as a clause.</param>
/// <param name="AffectsLoads">Whether the silo could also read another database than the caller's.</param>
internal sealed record ContextProblem(string Reason, bool AffectsLoads = false);

/// <summary>
/// Finds the contexts whose saves depend on their caller. A silo saves later, for many callers at once, and can roll back.
/// </summary>
/// <param name="context">A sample of the context.</param>
/// <param name="contextType">The type under which it is registered.</param>
/// <param name="services">The host's registrations.</param>
/// <param name="root">The host's services.</param>
internal sealed class ContextCheck(DbContext context, Type contextType, IEnumerable<ServiceDescriptor> services, IServiceProvider root)
{
    public const string Remedy = "Save it with EF Core, and cache it with AddGridEntityCache";

    private static readonly string[] AmbientTypes = ["AsyncLocal`1", "ThreadLocal`1", "IHttpContextAccessor", "RequestContext"];
    private static readonly string[] Redirections = ["set_ConnectionString", "SetConnectionString", "SetDbConnection", "ChangeDatabase"];
    private static readonly Type[] ConnectionTypes = [typeof(string), typeof(DbConnection), typeof(DbDataSource)];

    private readonly ServiceDescriptor[] _services = [.. services.Where(static service => !service.IsKeyedService)];
    private readonly Type[] _interceptors = [.. context.ApplicationInterceptors().Select(static interceptor => interceptor.GetType())];

    private MethodInfo OnConfiguring =>
        context.GetType().GetMethod("OnConfiguring", CodeReader.Declared & ~BindingFlags.DeclaredOnly, [typeof(DbContextOptionsBuilder)])!;

    /// <summary>Returns the reason why a silo cannot save through the context, or null.</summary>
    public ContextProblem? FindProblem()
    {
        try
        {
            if (FindTenant() is { } tenant)
                return new($"the code that selects the database of {contextType.Name} uses {NameOf(tenant)}", AffectsLoads: true);
            MemberUse[] setup = Walk(SetupMethods());
            if (setup.Select(static use => use.Member).FirstOrDefault(IsOfCaller) is { } state)
                return new($"{contextType.Name} is set up from {NameOf(state)}, so its database or its user can depend on the caller");
            HookCheck hooks = new(context.Model, new HookServices([context, .. context.ApplicationInterceptors()], _services, root));
            return hooks.FindUnknown([.. SaveHooks.MethodsOf(context), .. EventHandlers(setup)]) is { } unknown
                ? new($"a save hook of {contextType.Name} uses {NameOf(unknown)}, but would run without the caller and before the commit")
                : null;
        }
        catch (Exception failure) when (failure is IOException or TypeLoadException or MissingMemberException or ArgumentException)
        {
            return new($"the code of {contextType.Name} cannot be checked: {failure.Message.TrimEnd('.')}");
        }
    }

    private static string NameOf(MemberInfo member) =>
        $"{member.DeclaringType!.Name.Split('`')[0]}.{member.Name.TrimStart('<').Split('>')[0]}"
            .Replace(".get_", ".", StringComparison.Ordinal);

    /// <summary>Returns the delegates that a method creates if it subscribes to an event of the context or its change tracker.</summary>
    private static IEnumerable<MethodBase> EventHandlers(MemberUse[] setup) =>
        from uses in setup.GroupBy(static use => use.Caller)
        where uses.Any(static use => use.Member.Module == typeof(DbContext).Module && use.Member.Name is ['a', 'd', 'd', '_', ..])
        from use in uses
        where use.Operation == OpCodes.Ldftn || use.Operation == OpCodes.Ldvirtftn
        select (MethodBase)use.Member;

    /// <summary>Returns the application's delegates that a registration wraps, such as the argument of <c>AddDbContext</c>.</summary>
    private static IEnumerable<MethodBase> Unwrap(object? wrapper, int depth) => wrapper switch
    {
        Delegate own when own.Method.IsApplicationCode() => [own.Method],
        Delegate other => Unwrap(other.Target, depth),
        not null when depth > 0 => wrapper.GetType().GetFields(CodeReader.Declared)
            .Select(field => field.GetValue(wrapper)).OfType<Delegate>().SelectMany(inner => Unwrap(inner, depth - 1)),
        _ => [],
    };

    private static bool ChangesSql(MemberUse use) => use.Member.Name == "set_CommandText";

    /// <summary>Returns whether a call redirects a connection, or passes one to a provider, as <c>UseNpgsql</c> does.</summary>
    private static bool SelectsDatabase(MemberUse use) => Redirections.Any(use.Member.Name.StartsWith)
        || (use.Member is MethodInfo { Name: ['U', 's', 'e', ..] } method && method.GetParameters() is [var builder, var connection, ..]
            && builder.ParameterType.IsAssignableTo(typeof(DbContextOptionsBuilder))
            && ConnectionTypes.Any(connection.ParameterType.IsAssignableTo));

    private MemberUse[] Walk(IEnumerable<MethodBase> methods) => [.. CodeReader.Walk(methods, [context.GetType(), .. ServiceClasses()])];

    /// <summary>Returns the caller's state that a method reads if it also selects the database, or null.</summary>
    private MemberInfo? FindTenant()
    {
        // A constructor can pass the tenant to OnConfiguring in a field.
        bool usesFields = Walk([OnConfiguring])
            .Any(use => use.Member is FieldInfo { IsStatic: false } field && field.DeclaringType!.IsInstanceOfType(context));
        MethodBase[] constructors = usesFields ? context.GetType().GetConstructors(CodeReader.Declared) : [];
        return SetupMethods().Select(method => Walk(method == OnConfiguring ? [method, .. constructors] : [method]))
            .Where(static uses => uses.Any(SelectsDatabase))
            .SelectMany(static uses => uses, static (_, use) => use.Member)
            .FirstOrDefault(IsOfCaller);
    }

    /// <summary>Returns the code that runs when a context is created, and the interceptors that can select another database.</summary>
    private IEnumerable<MethodBase> SetupMethods()
    {
        Type[] registered =
        [
            contextType, typeof(DbContextOptions<>).MakeGenericType(contextType),
            typeof(IDbContextOptionsConfiguration<>).MakeGenericType(contextType),
        ];
        Type[] hookOwners = [context.GetType(), .. SaveHooks.MethodsOf(context).Select(static hook => hook.ReflectedType!)];
        return
        [
            .. hookOwners.SelectMany(static type => type.GetConstructors(CodeReader.Declared)),
            OnConfiguring,
            .. _services.Where(service => registered.Contains(service.ServiceType))
                .SelectMany(static service => Unwrap(service.ImplementationFactory ?? service.ImplementationInstance, depth: 4)),
            .. _interceptors.SelectMany(CodeReader.ApplicationTypes).SelectMany(static type => type.GetMethods(CodeReader.Declared))
                .Where(static method => CodeReader.Walk([method], []).Any(static use => SelectsDatabase(use) || ChangesSql(use))),
        ];
    }

    private IEnumerable<Type> ServiceClasses() =>
        _services.Select(static service => service.ImplementationType ?? service.ImplementationInstance?.GetType()).OfType<Type>();

    /// <summary>Returns whether a member reads ambient state, or belongs to a scoped service that a request could have filled.</summary>
    private bool IsOfCaller(MemberInfo member)
    {
        Type type = member.DeclaringType!;
        if (AmbientTypes.Contains(type.Name) || member.IsDefined(typeof(ThreadStaticAttribute)))
            return true;
        bool isOwn = type.IsInstanceOfType(context) || Array.Exists(_interceptors, type.IsAssignableFrom);
        return !isOwn && type.IsApplicationCode()
            && Array.Exists(_services, service => service.Lifetime == ServiceLifetime.Scoped && service.ServiceType.IsAssignableTo(type));
    }
}
