using System.Security.Cryptography;
using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>The subcommands of ACL that only read. They show Grid's users and grants, and never a password or its hash.</summary>
internal static class AclCommands
{
    private const int MaxPasswordBits = 4096;

    public static RespCommand[] All =>
    [
        new("ACL WHOAMI", 2) { Handler = static (session, _, reply) => reply.Bulk(session.State.DisplayedUser) },
        new("ACL USERS", 2) { Handler = ListNames, Permissions = GridPermissions.Administer },
        new("ACL LIST", 2) { Handler = List, Permissions = GridPermissions.Administer },
        new("ACL GETUSER", 3) { Handler = GetUser, Permissions = GridPermissions.Administer },
        new("ACL GENPASS", -2) { Handler = GeneratePassword },
        new("ACL CAT", -2) { Handler = ListCategories },
        new("ACL DELUSER", -3) { Handler = ConfirmMissing, Permissions = GridPermissions.Administer },
    ];

    /// <summary>Without users, every client acts as Redis' default user.</summary>
    private static Account[] AccountsOf(UserTable users) => users.HasUsers
        ? [.. users.All.OrderBy(static user => user.Name, StringComparer.Ordinal).Select(static user => new Account(user.Name, ["on"], user.Grants))]
        : [new Account("default", ["on", "nopass"], ["~*", "&*", "+@all"])];

    private static void ListNames(RespSession session, CommandArguments arguments, RespWriter reply) =>
        reply.Strings([.. AccountsOf(session.Server.Users).Select(static account => account.Name)]);

    private static void List(RespSession session, CommandArguments arguments, RespWriter reply) => reply.Strings(
        [.. AccountsOf(session.Server.Users).Select(static account => string.Join(' ', ["user", account.Name, .. account.Flags, .. account.Grants]))]);

    private static void GetUser(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        string name = Encoding.UTF8.GetString(arguments[2]);
        if (Array.Find(AccountsOf(session.Server.Users), account => account.Name == name) is not { } found)
        {
            reply.Null();
            return;
        }

        // Only the default user of a cluster without users has permissions in the syntax of Redis.
        bool isUnrestricted = !session.Server.Users.HasUsers;
        reply.Map(7);
        reply.Field("flags").Strings(found.Flags);
        reply.Field("passwords").Array(0);
        reply.Field("commands").Bulk(isUnrestricted ? "+@all" : "");
        reply.Field("keys").Bulk(isUnrestricted ? "~*" : "");
        reply.Field("channels").Bulk(isUnrestricted ? "&*" : "");
        reply.Field("selectors").Array(0);
        reply.Field("grants").Strings(found.Grants);
    }

    private static void ListCategories(RespSession session, CommandArguments arguments, RespWriter reply) => reply.Strings(arguments.Count switch
    {
        2 => [.. CommandCategories.All],
        3 => [.. CommandCategories.NamesIn(session.Server.Commands, arguments[2])],
        _ => throw CommandException.SubcommandSyntax(arguments[1], "ACL"),
    });

    /// <summary>Lets cleanup code delete users that don't exist. Only Grid's own API changes users.</summary>
    private static void ConfirmMissing(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        Account[] accounts = AccountsOf(session.Server.Users);
        for (int i = 2; i < arguments.Count; i++)
        {
            string name = Encoding.UTF8.GetString(arguments[i]);
            if (name == "default")
                throw new CommandException("ERR The 'default' user cannot be removed");
            if (Array.Exists(accounts, account => account.Name == name))
                throw new CommandException($"ERR The Redis port can't delete the user '{name}'. Use 'grid user'.");
        }

        reply.Integer(0);
    }

    private static void GeneratePassword(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Count > 3)
            throw CommandException.SubcommandSyntax(arguments[1], "ACL");
        long bits = arguments.Count == 2 ? 256 : arguments.Integer(2);
        if (bits is < 1 or > MaxPasswordBits)
        {
            throw new CommandException(
                $"ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to {MaxPasswordBits}");
        }

        reply.Bulk(RandomNumberGenerator.GetHexString(((int)bits + 3) / 4, lowercase: true));
    }

    private sealed record Account(string Name, IReadOnlyList<string> Flags, IReadOnlyList<string> Grants);
}
