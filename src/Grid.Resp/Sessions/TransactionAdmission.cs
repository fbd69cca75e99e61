using Grid.Client.Contracts.Operator;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Resp.Sessions;

/// <summary>Finds the reasons to refuse a command of a transaction before any of its commands has run.</summary>
/// <remarks>The shard checks the permissions that depend on a command's options, and then discards the whole batch.</remarks>
internal static class TransactionAdmission
{
    /// <summary>Checks a command that would run on <paramref name="keyspace"/>.</summary>
    /// <exception cref="CommandException">The user lacks a permission, or an argument exceeds a limit.</exception>
    public static void Check(RespSession session, RespCommand command, string keyspace, CommandArguments arguments)
    {
        session.Server.Demand(session.State, command.Rights, command.Name);
        command.Guard?.Invoke(session, keyspace, arguments);
        if (command.Spec is not { } spec)
            return;
        session.Server.Demand(session.State, RightsOf(spec.Access), command.Name, keyspace);
        foreach (int index in ShardCommands.FindKeys(spec, arguments))
            ShardCommands.CheckKey(arguments[index]);
    }

    private static GridRights RightsOf(KeyAccess access)
    {
        return Map(KeyAccess.Read, GridRights.Read) | Map(KeyAccess.Write, GridRights.Write)
            | Map(KeyAccess.Delete, GridRights.Delete) | Map(KeyAccess.Scan, GridRights.Scan);

        GridRights Map(KeyAccess needed, GridRights right) => (access & needed) != 0 ? right : GridRights.None;
    }
}
