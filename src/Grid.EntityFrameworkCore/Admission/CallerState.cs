using System.Data.Common;
using System.Diagnostics;
using System.Reflection;
using System.Reflection.Emit;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>One search for a value that can differ between a caller's scope and a silo's.</summary>
/// <remarks>
/// Such a value is ambient, is a field of a scoped object that a request can fill, or was derived from one of those by a constructor or
/// a factory. Singletons and static fields are the same for all callers.
/// </remarks>
/// <param name="objects">The host's objects.</param>
/// <param name="setup">The code that runs when a context is created.</param>
internal sealed class CallerState(HostObjects objects, CallGraph setup)
{
    private static readonly string[] Ambient =
    [
        "System.Threading.AsyncLocal`1", "System.Threading.Thread.get_CurrentPrincipal",
        "System.Security.Claims", "System.Security.Principal", "Microsoft.AspNetCore.Http", "Microsoft.AspNetCore.Components",
        "Orleans.Runtime.RequestContext",
    ];

    private readonly HashSet<MemberInfo> _checked = [];

    /// <summary>The classes that scoped objects create for their own fields.</summary>
    private readonly HashSet<Type> _scopedParts = [];

    /// <summary>Whether to skip values that may be harmless: per-thread state, and scoped services whose code is unknown.</summary>
    public bool IsStrict { get; init; }

    private static bool IsAmbient(MemberInfo member) => member.IsIn(Ambient)
        || (member.DeclaringType == typeof(Activity) && member.Name is ['g' or 'G', 'e', 't', ..] and not "get_Current");

    /// <summary>Returns the first such value that some code reads, or null.</summary>
    public MemberInfo? Find(CallGraph code) => code.Uses
        .Where(use => !use.IsStore && use.Member is not ConstructorInfo && _checked.Add(use.Member))
        .Select(use => Find(use, code))
        .FirstOrDefault(static found => found is not null);

    /// <summary>Returns the first such value that can reach some calls of the setup, or null.</summary>
    public MemberInfo? FindInInputs(Func<MemberUse, bool> isTarget) => Find(InputsOf(isTarget, setup.Uses));

    /// <summary>Returns the types whose registrations decide the result of a use.</summary>
    private static IEnumerable<Type> ServicesOf(MemberUse use)
    {
        if (use.Owner.HasSameMetadataDefinitionAs(typeof(IOptions<>)))
            return [typeof(IConfigureOptions<>).MakeGenericType(use.Owner.GetGenericArguments())];
        if (use.Member is not MethodInfo method || use.Operation == OpCodes.Nop || use.Owner.IsAssignableTo(typeof(DbContext)))
            return [];
        return method.GetParameters().Select(static parameter => parameter.ParameterType)
            .Where(static type => type == typeof(DbConnection) || type == typeof(DbDataSource)).Append(use.Owner);
    }

    private MemberInfo? Find(MemberUse use, CallGraph code)
    {
        if (IsAmbient(use.Member) || (!IsStrict && MayDiffer(use, code)))
            return use.Member;
        if (use.Member is not FieldInfo field)
            return Find(CallGraph.Of(objects, ServicesOf(use).SelectMany(FactoriesOf)));
        if (field.IsStatic || !field.IsApplicationCode() || objects.IsShared(use.Owner))
            return null;
        bool isScoped = objects.IsScoped(use.Owner) || _scopedParts.Contains(use.Owner);
        if (isScoped && CanBeFilled(field, code))
            return field;
        ServiceLifetime? lifetime = objects.RegistrationsOf(field.FieldType).LastOrDefault()?.Lifetime;
        if (lifetime == ServiceLifetime.Singleton && field.FieldType != typeof(string))
            return null;
        CallGraph creation = CallGraph.Of(objects, [.. use.Owner.GetConstructors(CodeReader.Declared), .. FactoriesOf(use.Owner)]);
        CallGraph inputs = InputsOf(store => store.IsStore && store.Member.Id() == field.Id(), [.. setup.Uses, .. creation.Uses]);
        if (isScoped && inputs.Creates(field.FieldType))
            _scopedParts.Add(field.FieldType);
        return Find(inputs);
    }

    private bool MayDiffer(MemberUse use, CallGraph code) => use.Member.IsDefined(typeof(ThreadStaticAttribute))
        || use.Owner.HasSameMetadataDefinitionAs(typeof(ThreadLocal<>)) || (code.IsUnresolved(use.Member) && objects.IsScoped(use.Owner));

    private IEnumerable<MethodBase> FactoriesOf(Type type) => objects.RegistrationsOf(type)
        .Where(static service => service.Lifetime != ServiceLifetime.Singleton).SelectMany(HostObjects.CodeOf);

    /// <summary>Returns whether code other than a field's reader can change it after its object was created.</summary>
    private bool CanBeFilled(FieldInfo field, CallGraph reader)
    {
        // A switch on a context, such as SkipAudit, applies to the saves of the code that sets it.
        bool isSwitch = field.FieldType == typeof(bool) && field.DeclaringType!.IsAssignableTo(typeof(DbContext));
        bool isCollection = field.FieldType.IsMutableCollection();
        if (isSwitch || (field.IsInitOnly && !isCollection))
            return false;
        IEnumerable<MethodInfo> entries = field.DeclaringType!.GetMethods(CodeReader.Declared)
            .Where(static method => (!method.IsPrivate || method.IsVirtual) && method.GetBaseDefinition().IsApplicationCode())
            .Where(method => !reader.Contains(method) || (method.IsSpecialName && (isCollection || method.ReturnType == typeof(void))));
        return !field.IsPrivate || CallGraph.Of(objects, entries).Uses
            .Exists(use => use.Member.Id() == field.Id() && (isCollection || use.IsStore) && !use.Caller.IsConstructor);
    }

    /// <summary>Returns the code that leads up to some uses, in their own methods and in the callers of those.</summary>
    private CallGraph InputsOf(Func<MemberUse, bool> isTarget, List<MemberUse> code)
    {
        MemberUse[] targets = [.. code.Where(isTarget)];
        HashSet<MemberUse> inputs = [.. targets];
        HashSet<MemberId> entered = [];
        for (Queue<MemberUse> open = new(targets); open.TryDequeue(out MemberUse target);)
        {
            inputs.UnionWith(code.Where(target.CanDependOn));
            foreach (MemberUse call in entered.Add(target.Caller.Id()) ? code.Where(use => use.CanCall(target.Caller)) : [])
                open.Enqueue(call);
        }

        return new CallGraph(objects, inputs);
    }
}
