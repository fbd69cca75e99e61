using System.Text;
using Grid.Client;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Formats.Queries;

namespace Grid.Resp.Sessions;

/// <summary>Converts between exceptions and error replies.</summary>
internal static class RespErrors
{
    /// <summary>Returns the error reply for an exception, or null if the exception is unexpected.</summary>
    public static string? Describe(Exception failure) => failure switch
    {
        CommandException => failure.Message,
        ReplyTooLargeException => $"LIMIT a reply can have at most {RespWriter.MaxReplyBytes >> 20} MiB",
        GridManyException many => Describe(
            (many.Failures.FirstOrDefault(static one => one.Error is GridIndeterminateException) ?? many.Failures[0]).Error),
        GridIndeterminateException => $"INDETERMINATE {failure.Message}",
        GridNotEnoughReplicasException => $"NOREPLICAS {failure.Message}",
        GridNotPersistedException => $"MISCONF {failure.Message}",
        GridCommandException { Code: FollowedKeyspace.ReadOnlyCode or FollowedKeyspace.LoadingCode } barred => $"{barred.Code} {failure.Message}",
        GridCommandException { Code: StoreErrorCodes.Rejected or StoreErrorCodes.Unsupported } store => $"{store.Code} {failure.Message}",
        GridDuplicateException => $"{UniqueIndexes.ErrorCode} {failure.Message}",
        GridWrongTypeException => CommandException.WrongType().Message,

        // Clients and blocking commands repeat a TRYAGAIN, which cannot help here.
        GridUnavailableException { IsPermanent: true } => $"ERR {failure.Message}",
        GridTimeoutException or GridUnavailableException or GridOverloadedException => $"TRYAGAIN {failure.Message}",
        GridException => $"ERR {failure.Message}",
        ObjectDisposedException => "TRYAGAIN The silo is stopping. Connect to another one.",
        _ => null,
    };

    /// <summary>Creates the error for a write to several shards that failed on one and may have taken effect on another.</summary>
    /// <param name="command">The command's name.</param>
    /// <param name="error">The error of a part, whose prefix alone would promise that nothing was changed.</param>
    public static CommandException PartlyApplied(string command, string error) =>
        new($"INDETERMINATE {command} may have taken effect on only some shards. Check the keys or repeat it. One shard replied: {error}");

    /// <summary>Returns whether a reply reports a write with an unknown outcome.</summary>
    public static bool IsIndeterminate(ReadOnlySpan<byte> reply) => reply.StartsWith("-INDETERMINATE"u8);

    /// <summary>Returns whether a reply reports that a call cannot use several shards, as while a keyspace changes its routing.</summary>
    public static bool IsCrossShard(ReadOnlySpan<byte> reply) => reply.StartsWith("-CROSSSLOT"u8);

    /// <summary>Returns the message of an error reply, or null for any other reply.</summary>
    public static string? ErrorOf(byte[] reply) => reply[0] == (byte)RespType.Error ? Encoding.UTF8.GetString(reply.AsSpan()[1..^2]) : null;

    /// <summary>Returns a reply unless it is an error.</summary>
    /// <exception cref="CommandException">The reply is an error.</exception>
    public static byte[] ThrowIfError(byte[] reply) => ErrorOf(reply) is { } error ? throw new CommandException(error) : reply;
}
