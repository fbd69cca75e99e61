using System.Reflection;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>
/// Finds the application's injected services that are the same for all callers, such as a clock, so that their code can be checked as part
/// of a hook. Those are singletons, and registered classes without fields.
/// </summary>
internal sealed class HookServices
{
    private readonly ServiceDescriptor[] _registrations;
    private readonly IServiceProvider _root;
    private readonly HashSet<object> _services = new(ReferenceEqualityComparer.Instance);
    private readonly Dictionary<(Module, int), bool> _fields = [];

    /// <param name="owners">A sample of the context, and its interceptors.</param>
    /// <param name="registrations">The host's registrations without a key.</param>
    /// <param name="root">The host's services.</param>
    public HookServices(IEnumerable<object> owners, ServiceDescriptor[] registrations, IServiceProvider root)
    {
        _registrations = registrations;
        _root = root;
        foreach (object owner in owners)
            Visit(owner);
    }

    public IEnumerable<Type> Classes => _services.Select(static service => service.GetType());

    /// <summary>Returns whether a field holds such a service in every object that has the field.</summary>
    public bool AreIn(FieldInfo field) => _fields.GetValueOrDefault((field.Module, field.MetadataToken));

    /// <summary><see cref="CodeReader"/> does not follow calls through a library's interface or virtual method.</summary>
    private static bool IsReadable(Type type) => type.ApplicationTypes().LastOrDefault()?.BaseType == typeof(object)
        && Array.TrueForAll(type.GetInterfaces(), CodeReader.IsApplicationCode)
        && type.GetMethods().Where(CodeReader.IsApplicationCode).All(static method => method.GetBaseDefinition().IsApplicationCode());

    private static IEnumerable<FieldInfo> FieldsOf(object owner) =>
        owner.GetType().ApplicationTypes().SelectMany(static type => type.GetFields(CodeReader.Declared));

    private void Visit(object owner)
    {
        foreach (FieldInfo field in FieldsOf(owner))
        {
            object? service = field.GetValue(owner) is { } value && IsShared(field.FieldType, value) ? value : null;
            (Module, int) key = (field.Module, field.MetadataToken);
            _fields[key] = service is not null && _fields.GetValueOrDefault(key, true);
            if (service is not null && _services.Add(service))
                Visit(service);
        }
    }

    private bool IsShared(Type contract, object value)
    {
        if (!IsReadable(value.GetType()) || Array.FindLast(_registrations, one => one.ServiceType == contract) is not { } registration)
            return false;
        return registration.Lifetime == ServiceLifetime.Singleton
            ? ReferenceEquals(value, _root.GetService(contract))
            : registration.ImplementationType == value.GetType() && !FieldsOf(value).Any();
    }
}
