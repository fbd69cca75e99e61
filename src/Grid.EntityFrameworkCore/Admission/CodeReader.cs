using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>A method's reference to a field or to another method.</summary>
internal readonly record struct MemberUse(MethodBase Caller, OpCode Operation, MemberInfo Member)
{
    /// <summary>The offset in the caller's code.</summary>
    public int Position { get; init; } = -1;

    /// <summary>The offset of the first instruction that can affect this one.</summary>
    public int InputsFrom { get; init; }

    public Type Owner => Member.DeclaringType!;

    public bool IsStore => Operation == OpCodes.Stfld || Operation == OpCodes.Stsfld;

    public Type[] TypeArguments => (Member as MethodInfo)?.GetGenericArguments() ?? [];

    public bool CanCall(MethodBase method) => Operation != OpCodes.Nop && (Member.Id() == method.Id()
        || (Operation == OpCodes.Callvirt && Member.Name == method.Name && Owner.IsAssignableFrom(method.DeclaringType)));

    public bool CanDependOn(MemberUse other) =>
        other.Position >= InputsFrom && other.Position < Position && other.Caller.Id() == Caller.Id();
}

/// <summary>Identifies a member, whatever its type arguments.</summary>
internal readonly record struct MemberId(Module Module, int Token);

/// <summary>Lists the members that the application's code uses, without running it.</summary>
internal static class CodeReader
{
    public const BindingFlags Declared = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly string[] Libraries =
    [
        "System", "Microsoft.AspNetCore", "Microsoft.Data", "Microsoft.EntityFrameworkCore", "Microsoft.Extensions", "Aspire", "Azure",
        "EFCore.NamingConventions", "Grid.Client", "Grid.EntityFrameworkCore", "MySql", "MySqlConnector", "Npgsql", "Orleans", "Pomelo",
        "Serilog", "NLog", "Newtonsoft.Json", "NodaTime",
    ];

    private static readonly ConcurrentDictionary<Assembly, bool> IsLibrary = [];

    public static bool IsApplicationCode(this MemberInfo member) => !IsLibrary.GetOrAdd(
        member.Module.Assembly, static assembly => Array.Exists(Libraries, library => IsWithin(assembly.GetName().Name, library)));

    /// <summary>Returns whether a list names a member, its type, or one of its namespaces.</summary>
    public static bool IsIn(this MemberInfo member, string[] names)
    {
        string fullName = $"{member.DeclaringType!.Namespace}.{member.DeclaringType.Name}.{member.Name}";
        return Array.Exists(names, name => IsWithin(fullName, name));
    }

    public static MemberId Id(this MemberInfo member) => new(member.Module, member.MetadataToken);

    public static bool IsMutableCollection(this Type type) =>
        type.Namespace is "System.Collections" or "System.Collections.Generic" or "System.Collections.Concurrent"
        && type.GetInterfaces().Append(type).Any(static one => one == typeof(ICollection) || one.Id() == typeof(ICollection<>).Id());

    public static bool IsGenerated(this MemberInfo member) => member.IsDefined(typeof(CompilerGeneratedAttribute)) || member.Name[0] == '<';

    /// <summary>Returns a type and those of its base types that the application declares.</summary>
    public static IEnumerable<Type> ApplicationTypes(this Type type)
    {
        for (Type? own = type; own?.IsApplicationCode() is true; own = own.BaseType)
            yield return own;
    }

    public static IEnumerable<string> LiteralsOf(MethodBase method) =>
        Instruction.Decode(method).Where(static step => step.Operation == OpCodes.Ldstr)
            .Select(step => method.Module.ResolveString(step.Operand));

    /// <summary>Returns the uses in one method. A constructor's assignments are independent until it has a variable or a branch.</summary>
    public static IEnumerable<MemberUse> Read(MethodBase method)
    {
        int inputsFrom = 0;
        int dependentUntil = method.IsConstructor ? 0 : int.MaxValue;
        foreach ((OpCode operation, int operand, int end, MemberInfo? member) in Instruction.Decode(method))
        {
            if (operation.OperandType is OperandType.InlineField or OperandType.InlineMethod)
            {
                yield return new MemberUse(method, operation, member!) { Position = end, InputsFrom = inputsFrom };
                if (end >= dependentUntil && (operation == OpCodes.Stfld || (operation == OpCodes.Call && member is ConstructorInfo)))
                    inputsFrom = end + 1;
            }
            else if (operation.OperandType is OperandType.InlineBrTarget or OperandType.ShortInlineBrTarget)
            {
                dependentUntil = Math.Max(dependentUntil, end + operand);
            }
            else if (operation.Name!.Split('.')[0] is "stloc" or "ldloca" or "starg" or "switch" or "ret")
            {
                dependentUntil = int.MaxValue;
            }
        }
    }

    private static bool IsWithin(string? name, string outer) => $"{name}.".StartsWith($"{outer}.", StringComparison.Ordinal);
}
