using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Security.Users;

namespace Grid.Resp.Sessions;

/// <summary>Finds the reasons to refuse a command of a transaction before any of its commands has run.</summary>
/// <remarks>The shard checks the permissions that depend on a command's options, and then discards the whole batch.</remarks>
internal static class TransactionAdmission
{
    /// <summary>Checks a command that would run on <paramref name="keyspace"/>.</summary>
    /// <exception cref="CommandException">The user lacks a permission, or an argument exceeds a limit.</exception>
    public static void Check(RespSession session, RespCommand command, string keyspace, CommandArguments arguments)
    {
        session.Server.Demand(session.State, command.Permissions, command.Name);
        command.Guard?.Invoke(session, keyspace, arguments);
        if (command.Spec is not { } spec)
            return;
        session.Server.Demand(session.State, PermissionsOf(spec.Access), command.Name, keyspace);
        foreach (int index in ShardCommands.FindKeys(spec, arguments))
            ShardCommands.CheckKey(arguments[index]);
    }

    private static GridPermissions PermissionsOf(KeyAccess access)
    {
        return Map(KeyAccess.Read, GridPermissions.Read) | Map(KeyAccess.Write, GridPermissions.Write)
            | Map(KeyAccess.Delete, GridPermissions.Delete) | Map(KeyAccess.Scan, GridPermissions.Scan);

        GridPermissions Map(KeyAccess needed, GridPermissions right) => (access & needed) != 0 ? right : GridPermissions.None;
    }
}
