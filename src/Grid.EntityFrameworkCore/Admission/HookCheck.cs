using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>Examines the save hooks of one class: whether they can affect a store's rows, and whether a rollback undoes them.</summary>
internal sealed class HookCheck
{
    /// <summary>The parts of libraries that only compute, read settings or record diagnostics.</summary>
    private static readonly string[] Harmless =
    [
        "Microsoft.EntityFrameworkCore", "Microsoft.Extensions.Configuration", "Microsoft.Extensions.DependencyInjection",
        "Microsoft.Extensions.Hosting", "Microsoft.Extensions.Internal", "Microsoft.Extensions.Logging", "Microsoft.Extensions.Options",
        "Microsoft.Extensions.Primitives", "Microsoft.AspNetCore.DataProtection", "Newtonsoft.Json", "NLog", "NodaTime", "Serilog",
        "System.Buffers", "System.Collections", "System.ComponentModel", "System.Data.Common.DbException", "System.Diagnostics",
        "System.Globalization", "System.IO.MemoryStream", "System.IO.Path", "System.Linq", "System.Net.WebUtility", "System.Numerics",
        "System.Reflection", "System.Runtime", "System.Security.Cryptography", "System.Text", "System.Threading.CancellationToken",
        "System.Threading.Interlocked", "System.Threading.Lock", "System.Threading.Monitor", "System.Threading.Scope",
        "System.Threading.Tasks", "System.Threading.Volatile", "Npgsql.PostgresException", "Grid.Client.IGrid.GetKeyspace",
    ];

    /// <summary>The parts of those and of System that notify other code, run unknown code, or open another transaction.</summary>
    private static readonly string[] Exceptions =
    [
        "Microsoft.EntityFrameworkCore.DbContext..ctor", "Microsoft.EntityFrameworkCore.IDbContextFactory`1",
        "Microsoft.Extensions.DependencyInjection.IServiceScope", "Microsoft.Extensions.DependencyInjection.AsyncServiceScope",
        "System.Activator", "System.Delegate.DynamicInvoke", "System.Diagnostics.Process", "System.IObserver`1", "System.IProgress`1",
        "System.Reflection.MethodBase.Invoke", "System.Threading.Tasks.Dataflow", "System.Threading.Tasks.TaskCompletionSource",
        "System.Threading.Tasks.TaskCompletionSource`1",
    ];

    private static readonly string[] Evictions = ["Grid.Client.GridBackingStoreExtensions.EvictAsync", "Grid.Client.GridKey"];
    private static readonly string[] Mutators = ["Add", "TryAdd", "Remove", "TryRemove", "Clear", "Enqueue", "Insert", "Push", "set_Item"];

    private readonly HostObjects _objects;
    private readonly IEntityType _stored;
    private readonly ITypeBase[] _rowTypes;

    public HookCheck(HostObjects objects, IEntityType stored, IEnumerable<MethodBase> hooks)
    {
        _objects = objects;
        _stored = stored;
        _rowTypes = [.. stored.Model.GetEntityTypes().SelectMany(ModelMembers.WithNested)];
        Code = CallGraph.Of(objects, hooks, _rowTypes.Select(static type => type.ClrType));
    }

    public CallGraph Code { get; }

    /// <summary>Whether the hooks get only the entries of other types from the context.</summary>
    public bool HandlesOnlyOtherTypes => Code.Uses.FindAll(AccessesRows) is [_, ..] accesses && accesses.TrueForAll(ListsOtherType);

    /// <summary>Whether the hooks can add further entities to a save, which other hooks would then handle.</summary>
    public bool CanTrackMore => Code.Uses.Exists(static use => AccessesRows(use) && use.Member.Name is not ("Entries" or "get_Entry"))
        || Code.Uses.Exists(use => use.Operation == OpCodes.Newobj && _stored.Model.FindEntityType(use.Owner) is not null);

    /// <summary>Returns a field of the stored type that the hooks read although no entry has its value, or null.</summary>
    public MemberInfo? FindUnmapped() => Code.Uses.Find(use => use is { IsStore: false, Member: FieldInfo { IsStatic: false } field }
        && IsStored(use.Owner)
        && !_stored.WithNested().SelectMany(static type => type.GetMembers()).Any(member => member.FieldInfo?.Id() == field.Id())).Member;

    /// <summary>Returns the first member that can have an effect outside the transaction, or null.</summary>
    /// <param name="mayEvict">Whether an eviction of a key that is being stored returns without waiting for that.</param>
    public MemberInfo? FindEffect(bool mayEvict) => Code.Uses
        .Find(use => use.Member is FieldInfo field ? HasEffect(field) : HasEffect(use) && !(mayEvict && use.Member.IsIn(Evictions))).Member;

    private static bool AccessesRows(MemberUse use) => use.Member.Name switch
    {
        "get_ChangeTracker" or "DetectChanges" or "SaveChanges" or "SaveChangesAsync" => false,
        _ => use.Owner == typeof(DbContext) || use.Owner == typeof(ChangeTracker) || use.Owner == typeof(EntityEntryEventArgs)
            || (use.Member as FieldInfo)?.FieldType.IsAssignableTo(typeof(IQueryable)) is true,
    };

    /// <summary>The graph has only one instantiation of a generic caller.</summary>
    private bool ListsOtherType(MemberUse use) =>
        use is { Member.Name: "Entries", TypeArguments: [var type], Caller: { IsGenericMethod: false, DeclaringType.IsGenericType: false } }
        && !IsStored(type);

    private bool IsStored(Type type) => _stored.WithNested().Any(nested => nested.ClrType.IsAssignableTo(type));

    private bool IsRow(Type type) => Array.Exists(_rowTypes, row => row.ClrType.IsAssignableTo(type));

    private bool HasEffect(MemberUse call)
    {
        if (call.Member.Name == nameof(Action.Invoke) && call.Owner.IsAssignableTo(typeof(Delegate)))
            return !Code.Uses.Exists(use => Supplies(use, call.Owner));
        if (call.Member.IsApplicationCode())
            return Code.IsUnresolved(call.Member);
        bool getsContext = call.Member.Name.EndsWith("Service", StringComparison.Ordinal)
            && call.TypeArguments.Any(typeof(DbContext).IsAssignableFrom);
        bool isKnown = call.Owner.Namespace == nameof(System) || call.Member.IsIn(Harmless) || CallerState.IsAmbient(call.Member);
        return getsContext || call.Member.IsIn(Exceptions) || !(isKnown || IsRow(call.Owner));

        static bool Supplies(MemberUse use, Type type) =>
            (use.Operation == OpCodes.Newobj ? use.Owner : (use.Member as FieldInfo)?.FieldType)?.HasSameMetadataDefinitionAs(type) is true;
    }

    /// <summary>A field that outlives the save can hold unknown subscribers, another context, or a queue that other code reads.</summary>
    private bool HasEffect(FieldInfo field)
    {
        Type owner = field.DeclaringType!;
        bool isTemporary = field.IsStatic
            ? owner.IsGenerated()
            : owner.IsValueType || owner.IsAssignableTo(typeof(IAsyncStateMachine)) || IsRow(owner) || Code.Creates(owner);
        if (isTemporary || !field.IsApplicationCode())
            return false;
        if (field.FieldType.IsAssignableTo(typeof(Delegate)))
            return _objects.ValuesOf(field) is [] || owner.GetEvent(field.Name, CodeReader.Declared | BindingFlags.Static) is not null;
        if (_objects.ValuesOf(field).Exists(value => value is DbContext && value != _objects.Roots[0]))
            return true;
        bool isOwnedByScope = !field.IsStatic && !field.IsGenerated() && field.IsPrivate && _objects.IsScoped(owner);
        return !isOwnedByScope && field.FieldType.IsMutableCollection()
            && Code.Uses.Exists(use => field.FieldType.IsAssignableTo(use.Owner) && Mutators.Any(use.Member.Name.StartsWith));
    }
}
