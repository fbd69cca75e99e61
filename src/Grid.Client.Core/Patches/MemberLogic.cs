using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using Grid.Client.Queries.Model;
using Grid.Client.Serialization.RoundTrips;

namespace Grid.Client.Patches;

/// <summary>Finds the code of a type that changing a member in C# would run, and that a primary cannot run. Thread-safe.</summary>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
internal static class MemberLogic
{
    /// <summary>Code that calls more methods of its type is assumed to use every member.</summary>
    private const int MaxMethods = 256;

    private static readonly ConditionalWeakTable<MemberOwners, StrongBox<string?>> Problems = [];

    /// <summary>Returns a clause that says why a patch cannot change a member or its parts, or null if it can.</summary>
    public static string? FindProblem(MemberOwners member) => Problems.GetValue(member, static owners => new(Examine(owners))).Value;

    private static string? Examine(MemberOwners member) => member.Owners.Length == 0
        ? "its type is abstract, and declares no derived types with [JsonDerivedType]"
        : member.Owners.Select(static owner => Examine(owner.Type, owner.Property)).FirstOrDefault(static problem => problem is not null);

    private static string? Examine(StoredType owner, StoredProperty property)
    {
        Type type = owner.ValueType;
        string name = property.Member!.Name;
        if (!property.Member.HasNoLogic())
            return $"the accessors of {type.Name}.{name} have code, which the primary cannot run. Make it an automatic property";
        if (!property.IsWritten)
            return $"the serializer never writes {type.Name}.{name}";
        if (Array.Find(type.GetInterfaces(), static own => own.Namespace == "System.Text.Json.Serialization") is { } callback)
            return $"{type.Name} implements {callback.Name}, which the primary cannot run";
        if (owner.Constructor is { } constructor && constructor.GetParameters().Length > 0
            && (!OnlyAssigns(constructor, name) || Uses(constructor, type, name, countsWrites: false)))
        {
            return $"the constructor of {type.Name} does more with {name} than to assign it, and the primary cannot run that code";
        }

        foreach (StoredProperty other in owner.Properties)
        {
            if (other.Member is not PropertyInfo accessors || accessors.HasNoLogic())
                continue;
            if (other.IsWritten && Uses(accessors.GetMethod, type, name, countsWrites: false))
                return $"the stored {type.Name}.{accessors.Name} is computed from {name}, and would be outdated. Mark it with [JsonIgnore]";
            if (other.IsAssigned && Uses(accessors.SetMethod, type, name, countsWrites: true))
                return $"the setter of {type.Name}.{accessors.Name} uses {name}, and the primary cannot run that code";
        }

        return null;
    }

    private static bool IsSame(string? left, string right) => string.Equals(left, right, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns whether a constructor uses a member's parameter for nothing but that member.</summary>
    private static bool OnlyAssigns(ConstructorInfo constructor, string member)
    {
        int argument = 1 + Array.FindIndex(constructor.GetParameters(), parameter => IsSame(parameter.Name, member));
        Instruction[] code = [.. Instruction.Decode(constructor).Where(static step => step.Operation != OpCodes.Nop)];
        return argument == 0 || Enumerable.Range(0, code.Length)
            .Where(at => code[at].Name is "ldarg" or "ldarga" or "starg" && code[at].Variable == argument)
            .All(at => code[at].Name == "ldarg" && (IsAssigned(at) || IsForwarded(at)));

        bool IsAssigned(int at) => at > 0 && code[at - 1].Operation == OpCodes.Ldarg_0 && code[at + 1].Member switch
        {
            FieldInfo field => code[at + 1].Operation == OpCodes.Stfld && IsSame(TypeFacts.NameOf(field), member),
            MethodInfo setter => setter.Name == $"set_{member}",
            _ => false,
        };

        bool IsForwarded(int at) =>
            code.Skip(at).First(static step => step.Name != "ldarg") is { Name: "call", Member: ConstructorInfo next }
            && Array.Exists(next.GetParameters(), parameter => IsSame(parameter.Name, member)) && OnlyAssigns(next, member);
    }

    /// <summary>Returns whether a method can read a member of its object, also through the methods that it calls.</summary>
    private static bool Uses(MethodBase? start, Type owner, string member, bool countsWrites)
    {
        List<MethodBase> methods = start is null ? [] : [start];
        for (int next = 0; next < methods.Count; next++)
        {
            MethodBase method = methods[next];
            if (!method.IsStatic && method.DeclaringType!.IsAssignableFrom(owner) && ObjectEscape.HappensIn(method))
                return true;
            foreach (Instruction step in Instruction.Decode(method))
            {
                if (step.Member is not { DeclaringType: { } declaring } used)
                    continue;
                bool isOwn = declaring.IsAssignableFrom(owner) && declaring != typeof(object) && declaring != typeof(ValueType);
                bool isAccess = used is FieldInfo field
                    ? IsSame(TypeFacts.NameOf(field), member) && (countsWrites || step.Operation != OpCodes.Stfld)
                    : used.Name == $"get_{member}" || (countsWrites && used.Name == $"set_{member}");
                if (isOwn && isAccess)
                    return true;
                if (used is MethodBase called)
                    methods.AddRange([.. TargetsOf(called, owner, isOwn).Except(methods)]);
            }

            if (methods.Count > MaxMethods)
                return true;
        }

        return false;
    }

    /// <summary>Returns the methods that a call can run with access to the object.</summary>
    private static IEnumerable<MethodBase> TargetsOf(MethodBase called, Type owner, bool isOwn)
    {
        Type declaring = called.DeclaringType!;

        // The compiler moves the code of iterators and closures to types of their own.
        if (called is ConstructorInfo && declaring.IsDefined(typeof(CompilerGeneratedAttribute), inherit: false))
            return declaring.GetMethods(TypeFacts.Declared);
        if (isOwn && called.IsVirtual)
        {
            return owner.GetMethods(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
                .Where(method => method.Name.Split('.')[^1] == called.Name).Append(called);
        }

        bool acceptsObject = Array.Exists(called.GetParameters(), parameter => parameter.ParameterType.IsAssignableFrom(owner));
        return isOwn || (acceptsObject && !TypeFacts.IsLibrary(declaring)) ? [called] : [];
    }
}
