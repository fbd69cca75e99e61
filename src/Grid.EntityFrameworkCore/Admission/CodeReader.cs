using System.Buffers.Binary;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>A method's reference to a field or to another method.</summary>
internal readonly record struct MemberUse(MethodBase Caller, OpCode Operation, MemberInfo Member);

/// <summary>Lists the members that the application's code uses, without running it.</summary>
internal static class CodeReader
{
    public const BindingFlags Declared = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private const byte TwoBytePrefix = 0xFE;

    private static readonly string[] Libraries =
    [
        "System", "Microsoft.AspNetCore", "Microsoft.Data", "Microsoft.EntityFrameworkCore", "Microsoft.Extensions", "Aspire", "Azure",
        "EFCore.NamingConventions", "Grid.Client", "Grid.EntityFrameworkCore", "MySql", "MySqlConnector", "Npgsql", "Orleans", "Pomelo",
        "Serilog", "NLog",
    ];

    private static readonly Dictionary<short, OpCode> Operations =
        typeof(OpCodes).GetFields().Select(static field => (OpCode)field.GetValue(null)!).ToDictionary(static code => code.Value);

    public static bool IsApplicationCode(this MemberInfo member) =>
        !Array.Exists(Libraries, library => IsWithin(member.Module.Assembly.GetName().Name, library));

    /// <summary>Returns whether a dotted name is another one, or is nested in it.</summary>
    public static bool IsWithin(string? name, string outer) => $"{name}.".StartsWith($"{outer}.", StringComparison.Ordinal);

    public static bool IsGenerated(this MemberInfo member) => member.IsDefined(typeof(CompilerGeneratedAttribute)) || member.Name[0] == '<';

    /// <summary>Returns a type and those of its base types that the application declares.</summary>
    public static IEnumerable<Type> ApplicationTypes(this Type type)
    {
        for (Type? own = type; own?.IsApplicationCode() is true; own = own.BaseType)
            yield return own;
    }

    /// <summary>Returns the uses in some methods, and then in all of the application's methods that those can call.</summary>
    /// <param name="roots">The methods.</param>
    /// <param name="receivers">The types whose overrides and implementations a virtual call can reach.</param>
    public static IEnumerable<MemberUse> Walk(IEnumerable<MethodBase> roots, IReadOnlyCollection<Type> receivers)
    {
        HashSet<(Module, int)> seen = [];
        for (Queue<MethodBase> open = new(roots); open.TryDequeue(out MethodBase? method);)
        {
            if (method.DeclaringType is null || !method.IsApplicationCode() || !seen.Add((method.Module, method.MetadataToken)))
                continue;
            if (method.GetCustomAttribute<StateMachineAttribute>()?.StateMachineType.GetMethod("MoveNext", Declared) is { } body)
                open.Enqueue(body);
            foreach (MemberUse use in Read(method))
            {
                yield return use;
                foreach (MethodBase target in use.Member is MethodBase called ? Overrides(called, receivers).Prepend(called) : [])
                    open.Enqueue(target);
            }
        }
    }

    /// <summary>Returns the methods of some types that have the name of one of the application's virtual methods.</summary>
    public static IEnumerable<MethodInfo> Overrides(MethodBase method, IEnumerable<Type> receivers) =>
        from receiver in method.IsVirtual && method.IsApplicationCode() ? receivers : []
        where receiver.IsAssignableTo(method.DeclaringType)
        from own in receiver.ApplicationTypes().SelectMany(static type => type.GetMethods(Declared))
        where !own.IsAbstract && own.Name.Split('.')[^1] == method.Name
        select own;

    private static IEnumerable<MemberUse> Read(MethodBase method)
    {
        byte[] code = method.GetMethodBody()?.GetILAsByteArray() ?? [];
        Type[] typeArguments = method.DeclaringType!.GetGenericArguments();
        Type[] methodArguments = method.IsGenericMethod ? method.GetGenericArguments() : [];
        for (int position = 0; position < code.Length;)
        {
            OpCode operation =
                Operations[code[position] == TwoBytePrefix ? BinaryPrimitives.ReadInt16BigEndian(code.AsSpan(position)) : code[position]];
            position += operation.Size;
            if (operation.OperandType is OperandType.InlineField or OperandType.InlineMethod)
                yield return new(method, operation, method.Module.ResolveMember(IntAt(position), typeArguments, methodArguments)!);
            position += operation.OperandType switch
            {
                OperandType.InlineNone => 0,
                OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
                OperandType.InlineVar => 2,
                OperandType.InlineI8 or OperandType.InlineR => 8,
                OperandType.InlineSwitch => 4 + (4 * IntAt(position)),
                _ => 4,
            };
        }

        int IntAt(int position) => BinaryPrimitives.ReadInt32LittleEndian(code.AsSpan(position));
    }
}
