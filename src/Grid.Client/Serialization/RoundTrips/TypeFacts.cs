using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>Describes the fields and elements of types, independently of any format.</summary>
internal static class TypeFacts
{
    public const BindingFlags Declared = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly string[] LibraryNamespaces = ["System", "Microsoft", "Orleans", "OrleansCodeGen", "Newtonsoft"];

    private static readonly Type[] Stacks =
        [typeof(Stack), typeof(Stack<>), typeof(ConcurrentStack<>), typeof(ImmutableStack<>), typeof(IImmutableStack<>)];

    /// <summary>Returns whether a type belongs to .NET or a serializer, or is a sequence that the compiler has generated.</summary>
    public static bool IsLibrary(Type type) => type.IsArray
        || LibraryNamespaces.Contains(type.Namespace?.Split('.')[0])
        || (type.Name.StartsWith('<') && type.IsAssignableTo(typeof(IEnumerable)));

    /// <summary>Returns whether a type of .NET only groups the application's values.</summary>
    public static bool IsTuple(Type type) => type.IsAssignableTo(typeof(ITuple)) || IsGeneric(type, typeof(KeyValuePair<,>));

    public static bool IsStack(Type type) =>
        Stacks.Contains(type.IsGenericType ? type.GetGenericTypeDefinition() : type) || (type.BaseType is { } parent && IsStack(parent));

    public static bool IsGeneric(Type type, Type definition) => type.IsGenericType && type.GetGenericTypeDefinition() == definition;

    /// <summary>Returns the construction of a generic interface that a type is or implements, or null.</summary>
    public static Type? FindInterface(Type type, Type definition) =>
        IsGeneric(type, definition) ? type : Array.Find(type.GetInterfaces(), one => IsGeneric(one, definition));

    /// <summary>Returns the element type of a sequence, or null for a string and any other type.</summary>
    public static Type? ElementOf(Type type) => type == typeof(string) || !type.IsAssignableTo(typeof(IEnumerable))
        ? null
        : type.GetElementType() ?? FindInterface(type, typeof(IEnumerable<>))?.GenericTypeArguments[0] ?? typeof(object);

    /// <summary>Returns the instance fields of a type and its base types.</summary>
    public static IEnumerable<FieldInfo> FieldsOf(Type type) =>
        type.BaseType is { } parent ? type.GetFields(Declared).Concat(FieldsOf(parent)) : [];

    /// <summary>Returns the name of the property or parameter that a field backs.</summary>
    public static string NameOf(FieldInfo field)
    {
        string name = field.Name;
        if (name.StartsWith('<') && name.IndexOf('>') is > 1 and int end)
            return name[1..end];
        return name.StartsWith("m_", StringComparison.Ordinal) ? name[2..] : name.TrimStart('_');
    }

    /// <summary>Returns whether a field has the name of a member's backing field, in C# or in F#.</summary>
    public static bool Backs(FieldInfo field, string? member) =>
        field.Name == member || NameOf(field).TrimEnd('@').Equals(member, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the field that holds a member's value, or null if its name doesn't identify one.</summary>
    public static FieldInfo? BackingFieldOf(Type owner, string? member) => FieldsOf(owner).FirstOrDefault(field => Backs(field, member));

    /// <summary>Returns whether a field, or the property that it backs, has an attribute.</summary>
    public static bool Has(FieldInfo field, Type attribute) => field.IsDefined(attribute)
        || field.DeclaringType!.GetProperties(Declared).Any(property => Backs(field, property.Name) && property.IsDefined(attribute));

    /// <summary>Returns whether a field is no part of its object's value in any format.</summary>
    public static bool IsTransient(FieldInfo field) => field.IsDefined(typeof(NonSerializedAttribute))
        || field.FieldType.IsAssignableTo(typeof(Delegate)) || field.FieldType.IsPointer || field.FieldType.IsFunctionPointer;

    /// <summary>Returns the default value of a type.</summary>
    public static object? DefaultOf(Type type) =>
        type.IsValueType && Nullable.GetUnderlyingType(type) is null ? RuntimeHelpers.GetUninitializedObject(type) : null;
}
