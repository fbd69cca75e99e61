using System.Text;

namespace Grid.Commands.Transactions;

/// <summary>Ends a command with an error reply. The message starts with the error code, such as <c>ERR</c> or <c>WRONGTYPE</c>.</summary>
internal sealed class CommandException(string message) : Exception(message)
{
    private const int MaxQuotedBytes = 128;

    /// <summary>Whether the error also ends an enclosing transaction or script that would otherwise continue after errors.</summary>
    public bool IsFatal { get; init; }

    public static CommandException WrongType() => new("WRONGTYPE Operation against a key holding the wrong kind of value");

    public static CommandException Syntax() => new("ERR syntax error");

    public static CommandException NotAnInteger() => new("ERR value is not an integer or out of range");

    public static CommandException NotAFloat() => new("ERR value is not a valid float");

    public static CommandException WrongArity(string command) =>
        new($"ERR wrong number of arguments for '{command.ToLowerInvariant()}' command");

    public static CommandException UnknownSubcommand(ReadOnlySpan<byte> subcommand, string command) =>
        new($"ERR unknown subcommand '{Quote(subcommand)}'. Try {command} HELP.");

    public static CommandException SubcommandSyntax(ReadOnlySpan<byte> subcommand, string command) =>
        new($"ERR unknown subcommand or wrong number of arguments for '{Quote(subcommand)}'. Try {command} HELP.");

    /// <summary>Creates the error for a key of another shard that the call cannot use.</summary>
    public static CommandException CrossShard() =>
        new("CROSSSLOT Keys in request don't hash to the same slot. A key's keyspace is changing its routing. Retry the call")
        { IsFatal = true };

    /// <summary>Creates the error that ends a void evaluation. It never reaches a client.</summary>
    public static CommandException NotFetched() => new("TRYAGAIN The call runs again with the keys of other shards") { IsFatal = true };

    /// <summary>Creates the error for exceeding one of the limits of a call.</summary>
    public static CommandException Limit(string description) => new($"LIMIT {description}") { IsFatal = true };

    public static CommandException ResultTooLarge() => Limit(
        $"the collections that one call creates can have at most {Transaction.MaxCreatedBytes >> 20} MiB; build a larger one in several " +
        "calls and RENAME it");

    /// <summary>Returns the start of a user's bytes as text for a message.</summary>
    public static string Quote(ReadOnlySpan<byte> text) => Encoding.UTF8.GetString(text[..Math.Min(text.Length, MaxQuotedBytes)]);
}
