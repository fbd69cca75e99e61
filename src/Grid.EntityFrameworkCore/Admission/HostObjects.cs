using System.Reflection;
using Grid.EntityFrameworkCore.Caching;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>Describes the objects that a context can use, from the host's registrations and from the contexts of two scopes.</summary>
/// <remarks>It resolves no service, because the grid can still be under construction.</remarks>
internal sealed class HostObjects
{
    private const int MaxObjects = 10_000;
    private const int MaxWrappers = 4;

    private readonly ServiceDescriptor[] _services;
    private readonly HashSet<object> _visited = new(ReferenceEqualityComparer.Instance);
    private readonly Dictionary<MemberId, List<object>> _values = [];
    private readonly Dictionary<Type, bool> _isShared = [];

    public HostObjects(DbContext first, DbContext second, IEnumerable<ServiceDescriptor> services)
    {
        _services = [.. services];
        Roots = [first, .. first.ApplicationInterceptors()];
        object[] twins = [second, .. second.ApplicationInterceptors()];
        Visit(Roots, twins);
    }

    /// <summary>The first context and its interceptors.</summary>
    public object[] Roots { get; }

    /// <summary>Returns the application's delegates that a registration wraps, such as the argument of <c>AddDbContext</c>.</summary>
    public static IEnumerable<MethodBase> CodeOf(ServiceDescriptor service) => service.IsKeyedService
        ? Unwrap(service.KeyedImplementationFactory, MaxWrappers)
        : Unwrap(service.ImplementationFactory ?? service.ImplementationInstance, MaxWrappers);

    /// <summary>Returns the classes that a registration names or that its factory mentions.</summary>
    public static IEnumerable<Type> ClassesOf(ServiceDescriptor service)
    {
        Type? named = service.IsKeyedService
            ? service.KeyedImplementationType ?? service.KeyedImplementationInstance?.GetType()
            : service.ImplementationType ?? service.ImplementationInstance?.GetType();
        return named is not null ? [named] : CodeOf(service).SelectMany(CodeReader.Read)
            .SelectMany(static use => use.TypeArguments.Append(use.Owner)).Where(service.ServiceType.IsAssignableFrom);
    }

    /// <summary>Returns the registrations that can supply a type.</summary>
    public IEnumerable<ServiceDescriptor> RegistrationsOf(Type type) => type.IsApplicationCode()
        ? _services.Where(service => service.ServiceType.IsAssignableTo(type)
            || (type.IsAssignableTo(service.ServiceType) && ClassesOf(service).Any(type.IsAssignableFrom)))
        : _services.Where(service => service.ServiceType == type || (type.IsAbstract && service.ServiceType.BaseType == type));

    /// <summary>Returns whether both scopes have the same objects of a class.</summary>
    public bool IsShared(Type type) => _isShared.GetValueOrDefault(type);

    /// <summary>Returns whether a caller can get its own object of a type from its scope.</summary>
    public bool IsScoped(Type type) => !IsShared(type) && (type.IsInstanceOfType(Roots[0]) || RegistrationsOf(type).Any(IsForCaller));

    /// <summary>Returns the known values of a field, or the elements of its arrays.</summary>
    public List<object> ValuesOf(FieldInfo field)
    {
        bool isReadable = field.IsStatic && field.IsApplicationCode() && !field.FieldType.IsValueType
            && field.DeclaringType is { ContainsGenericParameters: false } owner && !owner.IsGenerated();
        if (isReadable && !_values.ContainsKey(field.Id()) && field.GetValue(null) is { } value)
        {
            Record(field, value);
            Visit(value, value);
        }

        return _values.GetValueOrDefault(field.Id(), []);
    }

    /// <summary>A scoped service that only unwraps options has setters for the configuration, and not for a request.</summary>
    private static bool IsForCaller(ServiceDescriptor service) => service.Lifetime != ServiceLifetime.Singleton
        && !CodeOf(service).SelectMany(CodeReader.Read)
            .Any(use => use.Owner.Module == typeof(Options).Module && (use.Member as MethodInfo)?.ReturnType == service.ServiceType);

    private static IEnumerable<MethodBase> Unwrap(object? wrapper, int depth) => wrapper switch
    {
        Delegate own when own.Method.IsApplicationCode() => [own.Method],
        Delegate other => Unwrap(other.Target, depth),
        not null when depth > 0 => wrapper.GetType().GetFields(CodeReader.Declared)
            .Select(field => field.GetValue(wrapper)).OfType<Delegate>().SelectMany(inner => Unwrap(inner, depth - 1)),
        _ => [],
    };

    private void Record(FieldInfo field, object? value)
    {
        _values.TryAdd(field.Id(), []);
        _values[field.Id()].AddRange((value as object?[] ?? [value]).OfType<object>());
    }

    /// <summary>Follows the same references from an object and from its counterpart in the other scope.</summary>
    private void Visit(object first, object second)
    {
        Queue<(object? Value, object? Twin)> open = new([(first, second)]);
        while (_visited.Count < MaxObjects && open.TryDequeue(out (object? Value, object? Twin) pair))
        {
            if (pair.Value is not { } value || !_visited.Add(value))
                continue;
            object? twin = pair.Twin?.GetType() == value.GetType() ? pair.Twin : null;
            if (value is Delegate call)
                open.Enqueue((call.Target, (twin as Delegate)?.Target));
            foreach ((int index, object? element) in (value as object?[] ?? []).Take(MaxObjects).Index())
                open.Enqueue((element, (twin as object?[])?.ElementAtOrDefault(index)));
            foreach (Type type in value.GetType().ApplicationTypes())
            {
                _isShared[type] = value == twin && _isShared.GetValueOrDefault(type, true);
                foreach (FieldInfo field in type.GetFields(CodeReader.Declared).Where(static field => !field.FieldType.IsValueType))
                {
                    Record(field, field.GetValue(value));
                    open.Enqueue((field.GetValue(value), twin is null ? null : field.GetValue(twin)));
                }
            }
        }
    }
}
