using System.ComponentModel;
using System.Reflection;
using Grid.Caching;
using Grid.Client;
using Grid.OrleansProviders;
using Grid.Silo;
using Grid.Streams;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Tidy;

/// <summary>
/// Checks that IntelliSense offers an application only the types that it can use. Editors honor <see cref="EditorBrowsableAttribute"/> on
/// a type of a referenced package, but not on an assembly or a namespace.
/// </summary>
public sealed class IntelliSenseTests
{
    /// <summary>Its package has no reference assembly, so an application sees none of its types.</summary>
    private static readonly Assembly Transport = typeof(IWorkQueue).Assembly;

    private static readonly Assembly[] UserAssemblies =
    [
        typeof(IGrid).Assembly, typeof(GridOptions).Assembly, typeof(GridRateLimiter).Assembly, typeof(GridStreamOptions).Assembly,
        typeof(GridGrainStorageOptions).Assembly, typeof(GridClusterClientExtensions).Assembly,
    ];

    [Fact]
    public void An_engine_type_is_visible_exactly_if_the_user_API_mentions_it()
    {
        HashSet<Type> mentioned = [];
        foreach (Type type in UserAssemblies.SelectMany(TypesOf).Where(IsVisible))
            Visit(type, mentioned);
        Type[] engine = [.. UserAssemblies.SelectMany(static assembly => assembly.GetReferencedAssemblies())
            .Where(static name => name.Name!.StartsWith("Grid.", StringComparison.Ordinal))
            .Where(static name => name.Name != Transport.GetName().Name)
            .Select(Assembly.Load).Except(UserAssemblies).SelectMany(TypesOf)];

        Assert.Contains(typeof(Grid.Replication.Primary.ShardPrimary), engine);
        string[] wrong = [.. engine.Where(type => IsVisible(type) != mentioned.Contains(type))
            .Select(static type => $"{(IsVisible(type) ? "Add" : "Remove")} [EditorBrowsable(EditorBrowsableState.Never)]: {type}")];
        Assert.True(wrong.Length == 0, string.Join('\n', wrong));
    }

    [Fact]
    public void The_user_API_needs_no_type_of_the_transport()
    {
        HashSet<Type> mentioned = [];
        foreach (Type type in UserAssemblies.SelectMany(TypesOf))
        {
            Visit(type, mentioned);
            mentioned.UnionWith([.. type.GetInterfaces(), type.BaseType ?? type]);
        }

        Assert.DoesNotContain(mentioned, static type => type.Assembly == Transport);
    }

    [Fact]
    public void The_visible_types_of_the_silo_are_in_its_root_namespace() => Assert.DoesNotContain(
        TypesOf(typeof(GridOptions).Assembly).Where(IsVisible),
        static type => type.Namespace != typeof(GridOptions).Namespace && !type.IsAssignableTo(typeof(Exception)));

    /// <summary>Returns the public top-level types, without those that Orleans generates. A nested type is hidden with its parent.</summary>
    private static IEnumerable<Type> TypesOf(Assembly assembly) => assembly.GetExportedTypes()
        .Where(static type => !type.IsNested && !type.Namespace!.StartsWith("OrleansCodeGen", StringComparison.Ordinal));

    private static bool IsVisible(MemberInfo member) =>
        member.GetCustomAttribute<EditorBrowsableAttribute>(inherit: false)?.State != EditorBrowsableState.Never;

    /// <summary>Adds a type of Grid and the types in the signatures of its public members.</summary>
    private static void Visit(Type type, HashSet<Type> found)
    {
        foreach (Type part in type.HasElementType ? [type.GetElementType()!] : type.GenericTypeArguments)
            Visit(part, found);
        if (type.Namespace?.StartsWith("Grid.", StringComparison.Ordinal) != true || !found.Add(type) || !IsVisible(type))
            return;
        IEnumerable<Type> mentioned = type.GetMembers().Where(IsVisible).SelectMany(static member => member switch
        {
            MethodInfo method => method.GetParameters().Select(static parameter => parameter.ParameterType).Append(method.ReturnType),
            ConstructorInfo constructor => constructor.GetParameters().Select(static parameter => parameter.ParameterType),
            FieldInfo field => [field.FieldType],
            _ => [],
        });
        foreach (Type other in mentioned)
            Visit(other, found);
    }
}
