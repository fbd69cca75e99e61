using System.Globalization;
using System.Reflection;

namespace Grid.Profiler;

/// <summary>Identifies a method of one build by its declaring type, its metadata token and its type arguments.</summary>
internal static class MethodLine
{
    private const char Separator = '\t';

    public static string Format(MethodBase method)
    {
        Type[] arguments = method.IsGenericMethod ? method.GetGenericArguments() : [];
        string token = method.MetadataToken.ToString(CultureInfo.InvariantCulture);
        return string.Join(Separator, [NameOf(method.DeclaringType!), token, .. arguments.Select(NameOf)]);
    }

    public static MethodBase Parse(string line)
    {
        string[] fields = line.Split(Separator);
        Type type = LoadType(fields[0]);
        MethodBase definition = type.Module.ResolveMethod(int.Parse(fields[1], CultureInfo.InvariantCulture))!;
        MethodBase method = (MethodBase)type.GetMemberWithSameMetadataDefinitionAs(definition);
        return method.IsGenericMethod ? ((MethodInfo)method).MakeGenericMethod([.. fields[2..].Select(LoadType)]) : method;
    }

    private static string NameOf(Type type) => type.AssemblyQualifiedName!;

    private static Type LoadType(string name) => Type.GetType(name, throwOnError: true)!;
}
