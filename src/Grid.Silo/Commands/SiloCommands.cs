using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Security;
using Grid.Security.Users;

namespace Grid.Silo.Commands;

/// <summary>Provides this silo's commands and its users' permissions to the shard primaries.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class SiloCommands
{
    private const int MaxKeyspaceNameBytes = 256;

    private readonly Lazy<CommandTable> _table;
    private readonly Callers _callers;
    private readonly AuditLog _audit;

    public SiloCommands(
        IEnumerable<ICommandProvider> providers,
        Callers callers,
        AuditLog audit,
        GridSettings? settings = null)
    {
        (_callers, _audit) = (callers, audit);
        _table = new(() => CommandTable.Standard.With(providers.SelectMany(static provider => provider.Commands)));
        Host = new CommandHost
        {
            Commands = () => Table,
            Limits = () => settings?.Current.ToCallLimits() ?? CallLimits.Default,
            Permissions = PermissionsOf,
            RedisKeyspaceOf = principal => callers.Users.Find(principal)?.RedisKeyspace,
            OnDenied = AuditDenial,
        };
    }

    /// <summary>The standard commands and those of all providers.</summary>
    public CommandTable Table => _table.Value;

    /// <summary>The host for every primary on this silo.</summary>
    public CommandHost Host { get; }

    /// <summary>An unknown principal has no permissions: its user was removed, or this silo has not loaded the user yet.</summary>
    private KeyAccess PermissionsOf(ulong principal, string keyspace)
    {
        if (_callers.Users.Find(principal) is not { } user)
            return KeyAccess.None;

        // The engine has checked the name's length.
        Span<byte> name = stackalloc byte[MaxKeyspaceNameBytes];
        GridPermissions permissions = user.EffectiveOn(name[..Encoding.UTF8.GetBytes(keyspace, name)]);
        return Map(GridPermissions.Read, KeyAccess.Read) | Map(GridPermissions.Write, KeyAccess.Write)
            | Map(GridPermissions.Delete, KeyAccess.Delete) | Map(GridPermissions.Scan, KeyAccess.Scan) | Map(GridPermissions.View, KeyAccess.View);

        KeyAccess Map(GridPermissions right, KeyAccess access) => (permissions & right) != 0 ? access : KeyAccess.None;
    }

    private void AuditDenial(ulong principal, string keyspace, KeyAccess missing) =>
        _audit.Denied(_callers.Users.Find(principal)?.Name ?? "(unknown)", $"run a command that needs {missing} on keyspace '{keyspace}'");
}
