using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Grid.Client.Queries.Model;

/// <summary>How an object type and its derived types store the member that an expression names.</summary>
/// <param name="Property">The stored property, or null if a query cannot read the member.</param>
/// <param name="Owners">Each type that a value can have, with its own form of the property.</param>
/// <param name="Problem">If there is no property, a clause that says why, and what to write instead.</param>
[RequiresUnreferencedCode(ReflectionSupport.QueryReason)]
[RequiresDynamicCode(ReflectionSupport.QueryReason)]
internal sealed record MemberOwners(StoredProperty? Property, (StoredType Type, StoredProperty Property)[] Owners, string Problem = "")
{
    public static MemberOwners Of(StoredType stored, MemberInfo member)
    {
        StoredType[] owners = [.. stored.DerivedTypes.Select(derived => stored.For(derived.Type))
            .Prepend(stored).Where(static type => !type.ValueType.IsAbstract)];
        StoredProperty?[] found =
            [.. owners.DefaultIfEmpty(stored).Select(owner => owner.Properties.FirstOrDefault(property => IsSame(property.Member, member)))];
        if (found.Any(static property => property is not { IsRestored: true })
            || owners.Zip(found, static (owner, property) => owner.Defaults.FollowsJson(property!)).Contains(false))
        {
            return new(null, [], "it is computed or ignored, so reading a value does not restore it from the JSON. Write its formula in " +
                "the query, or store it in an automatic property");
        }

        return found.DistinctBy(static property => (property!.Name, property.Converter)).Count() > 1
            ? new(null, [], "derived types store it in different ways. Cast to one of them, as in x is Derived && ((Derived)x).Member")
            : new(found[0], [.. owners.Zip(found, static (owner, property) => (owner, property!))]);
    }

    /// <summary>Returns samples of the value that deserialization now gives the member if it is missing, or null if there are none.</summary>
    public object?[]? SampleDefaults()
    {
        object?[]? all = null;
        foreach ((StoredType type, StoredProperty property) in Owners)
        {
            if (type.Defaults.Of(property) is not { } own)
                return null;
            all = all is null ? own : [.. all, .. own];
        }

        return all;
    }

    /// <summary>Returns whether a stored member is the one that an expression names, or overrides or implements it.</summary>
    private static bool IsSame(MemberInfo? stored, MemberInfo named)
    {
        if (stored?.Name != named.Name)
            return false;
        if (stored is not PropertyInfo { GetMethod: { } getter } || named is not PropertyInfo { GetMethod: { } wanted })
            return stored.DeclaringType == named.DeclaringType;
        return wanted.DeclaringType is { IsInterface: true } contract && !stored.DeclaringType!.IsInterface
            ? !contract.IsAssignableFrom(stored.DeclaringType)
                || stored.DeclaringType.GetInterfaceMap(contract).TargetMethods.Any(getter.HasSameMetadataDefinitionAs)
            : getter.GetBaseDefinition().HasSameMetadataDefinitionAs(wanted.GetBaseDefinition());
    }
}
