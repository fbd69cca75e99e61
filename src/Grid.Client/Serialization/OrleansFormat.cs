using System.Reflection;
using System.Runtime.CompilerServices;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.Client.Serialization;

/// <summary>Describes the Orleans format to a <see cref="RoundTripCheck"/>.</summary>
internal static class OrleansFormat
{
    /// <summary>A type without a generated codec is written by another serializer, with its own attributes.</summary>
    public static StoredFormat Binary { get; } = new(
        static member => FindGenerator(member) is null
            && member.CustomAttributes.Any(static one => one.AttributeType.Name.Contains("Ignore", StringComparison.Ordinal)),
        static member => FindGenerator(member) is not null && (member.IsDefined(typeof(IdAttribute)) || IsPositional(member)),
        "Give it an [Id(n)] and its class [GenerateSerializer], or exclude its field with [NonSerialized]",
        "Add [GenerateSerializer] to it")
    { SetsFields = true };

    private static GenerateSerializerAttribute? FindGenerator(MemberInfo member) =>
        member.DeclaringType!.GetCustomAttribute<GenerateSerializerAttribute>(inherit: false);

    /// <summary>The compiler generates <c>Deconstruct</c> with the parameters of a record's primary constructor.</summary>
    private static bool IsPositional(MemberInfo member) => member.DeclaringType!.GetMethods(TypeFacts.Declared)
        .Where(static method => method.Name == "Deconstruct" && method.IsDefined(typeof(CompilerGeneratedAttribute)))
        .Any(method => method.GetParameters().Any(parameter => parameter.Name == member.Name));
}
