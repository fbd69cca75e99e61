using Grid.Client.Compatibility;
using Grid.Formats.Operations;

namespace Grid.Client.Operations;

/// <summary>A shard's most recent failure since its last successful reply.</summary>
/// <param name="Status">The rejection status, or null for a transport fault.</param>
/// <param name="Message">The error message.</param>
/// <param name="Fault">The transport's exception.</param>
internal sealed record Trouble(BatchStatus? Status, string Message, Exception? Fault)
{
    /// <summary>The reason for failing the calls that are pending when the client is disposed.</summary>
    public static readonly Trouble ShuttingDown = new(BatchStatus.Unavailable, "the client is shutting down", null);
}

/// <summary>Creates the exceptions for operations that received no result.</summary>
internal static class PipelineErrors
{
    /// <summary>Creates the exception for an operation that reached its deadline.</summary>
    /// <param name="operation">The call.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="unknown">True if the operation was sent and its outcome is unknown.</param>
    /// <param name="failureReason">The shard's most recent failure.</param>
    public static GridException PastDeadline(PendingOperation operation, int shard, bool unknown, Trouble? failureReason)
    {
        string what = What(operation, shard);
        string within = $"within {operation.Settings.TimeoutMs} ms";
        string starvation = operation.DescribeStarvation();
        if (unknown && operation.IsWrite)
        {
            return new GridIndeterminateException(
                $"{what} was sent, but no reply arrived {within}, so it may have taken effect. Read the entry before retrying." +
                starvation + Cause(failureReason, " Last error: "), failureReason?.Fault)
            { Shard = shard, Keyspace = operation.Keyspace, IsUnanswered = true };
        }

        return failureReason?.Status switch
        {
            BatchStatus.Overloaded => new GridOverloadedException(
                $"{what} was not accepted {within}{Unchanged(operation)}: the shard has reached its request limit. " +
                $"Retry later or reduce concurrency.{Cause(failureReason, " Last error: ")}")
            { Shard = shard, Keyspace = operation.Keyspace, IsCongestion = true },
            BatchStatus.ResendFrom or BatchStatus.Indeterminate => Late(),
            _ when failureReason is null => Late(),
            _ when failureReason == Trouble.ShuttingDown => new GridUnavailableException(
                $"{what} was not completed{Unchanged(operation)}: the client is shutting down.")
            { Shard = shard, Keyspace = operation.Keyspace, IsUnanswered = true },
            _ when failureReason.Fault is GridAccessDeniedException denial => Refusals.Repeat(denial),
            _ => new GridUnavailableException(
                $"{what} found no available primary {within}{Unchanged(operation)}. Run `grid status` to see the shard's state." +
                starvation + Cause(failureReason, " Last error: "), failureReason.Fault)
            { Shard = shard, Keyspace = operation.Keyspace, IsUnanswered = true },
        };

        // Omit the last error: it concerns other operations and would mislead the caller.
        GridTimeoutException Late() => new(
            $"{what} received no reply {within}{Unchanged(operation)}. Retry, or increase the timeout.{starvation}")
        {
            Shard = shard,
            Keyspace = operation.Keyspace,
            IsUnanswered = true,
        };
    }

    /// <summary>Creates the exception for a command with a recipient that has not run and never will.</summary>
    public static GridUnavailableException NotExecuted(PendingOperation operation, int shard) => new(
        $"{What(operation, shard)} did not reach a primary in time{Unchanged(operation)}. Retry the operation.")
    {
        Shard = shard,
        Keyspace = operation.Keyspace,
    };

    /// <summary>Creates the exception for a command with a recipient that stops waiting for its outcome.</summary>
    public static GridIndeterminateException Unresolved(PendingOperation operation, int shard, bool isPop) => new(
        $"{What(operation, shard)} was sent, but no reply arrived in time, so it may have taken effect. " + (isPop
            ? "If it has removed elements, the client puts them back when the shard responds."
            : "Read the entry before retrying."))
    {
        Shard = shard,
        Keyspace = operation.Keyspace,
        PutsElementsBack = isPop,
    };

    /// <summary>Creates the exception for a write whose outcome cannot be determined.</summary>
    public static GridIndeterminateException Undecidable(PendingOperation operation, int shard, string message, Exception? fault) => new(
        $"{What(operation, shard)} may or may not have taken effect: {message.TrimEnd('.')}. Read the entry before retrying.", fault)
    {
        Shard = shard,
        Keyspace = operation.Keyspace,
    };

    /// <summary>Creates the exception for a protocol error between the client and the silo.</summary>
    public static GridException NotUnderstood(PendingOperation operation, int shard, BatchStatus status, string message) => new(
        $"{What(operation, shard)} failed with a protocol error ({status}){Unchanged(operation)}: {message} " +
        "The silo and the client probably run different versions.")
    {
        Shard = shard,
        Keyspace = operation.Keyspace,
    };

    /// <summary>Creates the exception for a write that was rejected because too few copies are in sync.</summary>
    /// <param name="operation">The call.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="isOvertaken">False if the write timed out, true if a later operation overtook it, or null if it could not wait.</param>
    public static GridNotEnoughReplicasException TooFewReplicas(PendingOperation operation, int shard, bool? isOvertaken)
    {
        string wait = isOvertaken switch
        {
            null => "",
            true => ", and a later operation of this client that may use the same key went ahead of it",
            false => $", and too few recovered within {operation.Settings.TimeoutMs} ms",
        };
        return new($"{What(operation, shard)} needs more copies in sync than the shard has{wait}; nothing was changed. " +
            "Run `grid status` to see the missing copies, or use Durability.Primary to write without them.")
        {
            Shard = shard,
            Keyspace = operation.Keyspace,
            IsRejectedEarly = isOvertaken != false,
        };
    }

    /// <summary>Creates the exception for an operation that the shard has deferred, or that has waited behind such a one.</summary>
    /// <param name="operation">The call.</param>
    /// <param name="shard">The shard.</param>
    /// <param name="reason">The shard's reason.</param>
    /// <param name="hasTimedOut">False if it cannot be sent again in order.</param>
    public static GridException Deferred(PendingOperation operation, int shard, string reason, bool hasTimedOut) => hasTimedOut
        ? new GridTimeoutException(
            $"{What(operation, shard)} timed out after {operation.Settings.TimeoutMs} ms{Unchanged(operation)}. It was waiting because "
            + $"{reason}. Run `grid status` to see the backing store's state.")
        { Shard = shard, Keyspace = operation.Keyspace }
        : new GridUnavailableException(
            $"{What(operation, shard)} had to wait because {reason}, and a later operation of this client that may use the same key "
            + $"went ahead of it{Unchanged(operation)}. Retry the operation.")
        { Shard = shard, Keyspace = operation.Keyspace };

    /// <summary>Creates the exception for a read that timed out behind a write of the same client that lacks replicas.</summary>
    public static GridTimeoutException WaitedForWrite(PendingOperation operation, int shard) => new(
        $"{What(operation, shard)} timed out after {operation.Settings.TimeoutMs} ms, because an earlier write of this client that may use " +
        "the same key is waiting for more copies to be in sync. Run `grid status` to see the missing copies.")
    {
        Shard = shard,
        Keyspace = operation.Keyspace,
    };

    /// <summary>Creates the exception for an operation that was never sent, because it had to follow another across shards.</summary>
    public static GridTimeoutException WaitedForOrder(PendingOperation operation, int shard) => new(
        $"{What(operation, shard)} was not sent within {operation.Settings.TimeoutMs} ms{Unchanged(operation)}: an earlier call of this " +
        "client that may use the same keys has not ended. Run `grid status` to check the shards, and retry." +
        operation.DescribeStarvation())
    {
        Shard = shard,
        Keyspace = operation.Keyspace,
    };

    /// <summary>Creates the exception for a read that waited behind a write that lacks replicas until a later write overtook both.</summary>
    public static GridUnavailableException OvertakenWhileWaiting(PendingOperation operation, int shard) => new(
        $"{What(operation, shard)} was waiting behind a write that needs more copies in sync, and a later write of this client that may " +
        "use the same key went ahead of it. Read again.")
    {
        Shard = shard,
        Keyspace = operation.Keyspace,
    };

    private static string What(PendingOperation operation, int shard) => $"{operation.Kind} on keyspace '{operation.Keyspace}' (shard {shard})";

    private static string Unchanged(PendingOperation operation) => operation.IsWrite ? ", and nothing was changed" : "";

    private static string Cause(Trouble? failureReason, string lead) => failureReason is null ? "" : lead + failureReason.Message;
}
