using System.Reflection;
using System.Reflection.Emit;
using Grid.EntityFrameworkCore.Caching;
using Grid.EntityFrameworkCore.Writing;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>
/// Finds the contexts whose saves depend on their caller. A silo saves later, for many callers at once, and can roll back.
/// </summary>
/// <param name="context">A sample of the context.</param>
/// <param name="contextType">The type under which it is registered.</param>
/// <param name="services">The host's registrations.</param>
internal sealed class ContextCheck(DbContext context, Type contextType, IEnumerable<ServiceDescriptor> services)
{
    public const string Remedy = "Save it with EF Core, and cache it with AddGridEntityCache";

    private static readonly string[] AmbientTypes = ["AsyncLocal`1", "ThreadLocal`1", "IHttpContextAccessor", "RequestContext"];
    private static readonly string[] Redirections = ["set_ConnectionString", "SetConnectionString", "ChangeDatabase", "set_CommandText"];

    private readonly ServiceDescriptor[] _services = [.. services.Where(static service => !service.IsKeyedService)];
    private readonly Type[] _interceptors = [.. context.ApplicationInterceptors().Select(static interceptor => interceptor.GetType())];

    /// <summary>Returns the reason why a silo cannot save through the context, or null.</summary>
    public string? FindProblem()
    {
        try
        {
            MemberUse[] setup = [.. CodeReader.Walk(SetupMethods(), [context.GetType(), .. ServiceClasses()])];
            if (setup.Select(static use => use.Member).FirstOrDefault(IsOfCaller) is { } state)
                return $"{contextType.Name} is set up from {NameOf(state)}, so its database or its user can depend on the caller";
            return new HookCheck(context.Model).FindUnknown([.. SaveHooks.MethodsOf(context), .. EventHandlers(setup)]) is { } unknown
                ? $"a save hook of {contextType.Name} uses {NameOf(unknown)}, but would run without the caller and before the commit"
                : null;
        }
        catch (Exception failure) when (failure is IOException or TypeLoadException or MissingMemberException or ArgumentException)
        {
            return $"the code of {contextType.Name} cannot be checked: {failure.Message.TrimEnd('.')}";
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
            context.GetType()
                .GetMethod("OnConfiguring", CodeReader.Declared & ~BindingFlags.DeclaredOnly, [typeof(DbContextOptionsBuilder)])!,
            .. _services.Where(service => registered.Contains(service.ServiceType))
                .SelectMany(static service => Unwrap(service.ImplementationFactory ?? service.ImplementationInstance, depth: 4)),
            .. _interceptors.SelectMany(CodeReader.ApplicationTypes).SelectMany(static type => type.GetMethods(CodeReader.Declared))
                .Where(static method => CodeReader.Walk([method], []).Any(static use => Redirections.Any(use.Member.Name.StartsWith))),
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
