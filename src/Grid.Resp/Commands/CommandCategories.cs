using Grid.Commands.Transactions;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>The ACL categories of Redis that describe what a command does. Grid's permissions don't use them.</summary>
internal static class CommandCategories
{
    public const string PubSub = "pubsub", Scripting = "scripting";

    public static IReadOnlyList<string> All { get; } = ["read", "write", Scripting, PubSub, "transaction", "admin"];

    /// <summary>Returns the category of a command, or null if it has none.</summary>
    public static string? Of(RespCommand command) => command.Name.Split(' ') switch
    {
        ["EVAL" or "EVAL_RO" or "EVALSHA" or "EVALSHA_RO" or "FCALL" or "FCALL_RO"] or ["SCRIPT" or "FUNCTION", _] => Scripting,
        ["PUBLISH" or "SPUBLISH"] or ["PUBSUB", _] => PubSub,
        [var name] when name.EndsWith("SUBSCRIBE", StringComparison.Ordinal) => PubSub,
        ["MULTI" or "EXEC" or "DISCARD" or "WATCH" or "UNWATCH"] => "transaction",
        _ when command.Spec is { } spec => spec.CanWrite ? "write" : "read",
        _ => command.Permissions.HasFlag(GridPermissions.Administer) ? "admin" : null,
    };

    /// <summary>Returns the names of the commands in a category.</summary>
    /// <exception cref="CommandException">Grid doesn't have the category.</exception>
    public static IEnumerable<string> NamesIn(RespCommandTable commands, ReadOnlySpan<byte> category)
    {
        string name = CommandException.Quote(category).ToLowerInvariant();
        return All.Contains(name)
            ? commands.Indexed.Where(command => Of(command) == name).Select(static command => command.FullName)
            : throw new CommandException($"ERR Unknown category '{CommandException.Quote(category)}'");
    }
}
