using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Logging;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>The application's code that some calls can reach, also through the services and delegates that its fields hold.</summary>
internal sealed class CallGraph
{
    /// <summary>Calls of the first three would reach every class. A clock and a logger are harmless, whatever implements them.</summary>
    private static readonly Type[] Unfollowed =
        [typeof(object), typeof(IDisposable), typeof(IAsyncDisposable), typeof(TimeProvider), typeof(ILogger), typeof(ILoggerFactory)];

    private readonly HostObjects _objects;
    private readonly HashSet<MemberId> _methods = [];
    private readonly HashSet<MemberId> _fields = [];
    private readonly HashSet<MethodBase> _virtualCalls = [];
    private readonly HashSet<Type> _receivers;

    /// <param name="objects">The host's objects.</param>
    /// <param name="start">The first uses.</param>
    /// <param name="receivers">Further classes that a virtual call can reach.</param>
    public CallGraph(HostObjects objects, IEnumerable<MemberUse> start, params IEnumerable<Type> receivers)
    {
        _objects = objects;
        _receivers = [.. receivers, .. objects.Roots.Select(static root => root.GetType())];
        Uses = [.. start];
        for (int next = 0; next < Uses.Count;)
        {
            while (next < Uses.Count)
                Follow(Uses[next++]);
            foreach (MethodInfo target in _virtualCalls.SelectMany(ImplementationsOf))
                Enter(target);
        }
    }

    public List<MemberUse> Uses { get; }

    public static CallGraph Of(HostObjects objects, IEnumerable<MethodBase> methods, params IEnumerable<Type> receivers) => new(
        objects, methods.Where(CodeReader.IsApplicationCode).Select(static root => new MemberUse(root, OpCodes.Nop, root)), receivers);

    public bool Contains(MethodBase method) => _methods.Contains(method.Id());

    public bool Creates(Type type) => Uses.Exists(use => use.Operation == OpCodes.Newobj && use.Owner.IsAssignableTo(type));

    /// <summary>Returns whether a member is an abstract method of the application without a known implementation.</summary>
    public bool IsUnresolved(MemberInfo member) =>
        member is MethodInfo { IsAbstract: true } method && method.IsApplicationCode() && !ImplementationsOf(method).Any();

    private IEnumerable<MethodInfo> ImplementationsOf(MethodBase method) =>
        from receiver in _receivers
        where receiver.IsAssignableTo(method.DeclaringType)
        where !receiver.IsAssignableTo(typeof(DbContext)) || receiver.IsInstanceOfType(_objects.Roots[0])
        from own in receiver.ApplicationTypes().SelectMany(static type => type.GetMethods(CodeReader.Declared))
        where !own.IsAbstract && own.Name.Split('.')[^1] == method.Name
        select own;

    private void Follow(MemberUse use)
    {
        if (use.Member is FieldInfo field)
        {
            foreach (object value in !use.IsStore && _fields.Add(field.Id()) ? _objects.ValuesOf(field) : [])
                AddValue(use, value);
            return;
        }

        MethodBase method = (MethodBase)use.Member;
        Enter(method);
        if (use.Operation == OpCodes.Newobj)
            _receivers.Add(use.Owner);
        bool isDispatched = method.IsVirtual && (use.Operation == OpCodes.Callvirt || use.Operation == OpCodes.Ldvirtftn);
        if (isDispatched && !Unfollowed.Contains(use.Owner) && _virtualCalls.Add(method))
            _receivers.UnionWith(_objects.RegistrationsOf(use.Owner).SelectMany(HostObjects.ClassesOf));
    }

    private void AddValue(MemberUse load, object value)
    {
        _receivers.Add(value.GetType());

        // String interpolation calls this without naming it.
        if (value.GetType().GetMethod(nameof(ToString), Type.EmptyTypes) is { } format && !format.IsGenerated())
            Enter(format);
        foreach (Delegate target in (value as Delegate)?.GetInvocationList() ?? [])
        {
            if (target.Method.DeclaringType is not null)
                Uses.Add(load with { Operation = OpCodes.Call, Member = target.Method });
        }
    }

    private void Enter(MethodBase method)
    {
        if (!method.IsApplicationCode() || !_methods.Add(method.Id()))
            return;
        Uses.AddRange(CodeReader.Read(method));
        if (method.GetCustomAttribute<StateMachineAttribute>()?.StateMachineType.GetMethod("MoveNext", CodeReader.Declared) is { } body)
            Enter(body);
    }
}
