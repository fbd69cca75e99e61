using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Operations;
using Grid.Formats.Queries;

namespace Grid.Client.Operations;

/// <summary>Creates the exceptions for operations that the shard rejected or whose results cannot be read.</summary>
internal static class ResultErrors
{
    /// <summary>Returns the exception for <paramref name="result"/>, or null if it is not an error.</summary>
    public static GridException? Of(PendingOperation operation, int shard, in OperationResult result) =>
        result.Status <= OperationStatus.ConditionFailed ? null : Make(operation, shard, result);

    /// <summary>Returns the exception for a result that could not be converted to the requested type.</summary>
    /// <param name="operation">The call.</param>
    /// <param name="shard">The shard that replied.</param>
    /// <param name="error">The exception thrown by the result reader.</param>
    /// <param name="index">The key's index in a multi-key call, or -1 for a single key.</param>
    public static Exception Unreadable(PendingOperation operation, int shard, Exception error, int index = -1) => error switch
    {
        GridException => error,
        MalformedException => new GridException(
            $"The reply from shard {shard} to {operation.Kind} on keyspace '{operation.Keyspace}' is corrupt: {error.Message} " +
            "The silo and the client probably run different versions.", error)
        { Shard = shard, Keyspace = operation.Keyspace },
        _ => new GridSerializationException(
            $"The value of the key{(index < 0 ? "" : $" at index {index} of the call")} in keyspace '{operation.Keyspace}' (shard {shard}) " +
            $"could not be read as the requested type: {error.Message} " +
            "Read it as bytes, or use the serializer and type that it was written with.", error)
        { Shard = shard, Keyspace = operation.Keyspace },
    };

    private static string GrantFor(PendingOperation operation) => operation.Kind switch
    {
        OperationKind.Set => $"'{operation.Keyspace}=write', and 'read' too if it returns the existing value",
        OperationKind.Expire or OperationKind.Increment => $"'{operation.Keyspace}=write'",
        OperationKind.Delete or OperationKind.Clear => $"'{operation.Keyspace}=delete'",
        OperationKind.Scan or OperationKind.Changes => $"'{operation.Keyspace}=scan', and 'read' too if it returns values",
        _ => $"'{operation.Keyspace}=read'",
    };

    private static GridException Make(PendingOperation operation, int shard, in OperationResult result)
    {
        string where = $"keyspace '{operation.Keyspace}' (shard {shard})";
        string unchanged = operation.IsWrite ? "; nothing was changed" : "";
        return result.Status switch
        {
            OperationStatus.NotANumber => new GridCounterException(
                $"The value of the key in {where} is not a 64-bit decimal integer; nothing was changed. Set it to an integer, or use another key.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Overflow => new GridCounterException(
                $"The counter in {where} would overflow 64 bits; nothing was changed.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.NotEnoughReplicas when result.HasValue =>
                PipelineErrors.Deferred(operation, shard, Encoding.UTF8.GetString(result.Value), hasTimedOut: false),
            OperationStatus.NotEnoughReplicas => PipelineErrors.TooFewReplicas(operation, shard, isOvertaken: null),
            OperationStatus.NotOnDisk => new GridNotPersistedException(
                $"{operation.Kind} on {where} cannot be persisted, and nothing was changed: {Encoding.UTF8.GetString(result.Value)}. " +
                $"Run `grid status` to see the copies. {nameof(Durability)}.{nameof(Durability.Replicated)} needs only one working disk, " +
                "or none in a cluster without data directories.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Indeterminate when result.HasValue => new GridIndeterminateException(
                $"{operation.Kind} on {where} may have taken effect, because {Encoding.UTF8.GetString(result.Value)}. " +
                "Flush the keyspace and read the entry before retrying.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Indeterminate => new GridIndeterminateException(
                $"A write to {where} was applied, but its replication cannot be confirmed, so it may be lost. Read the entry before retrying.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.SessionExpired when operation.IsWrite => new GridIndeterminateException(
                $"The reply to {operation.Kind} on {where} was lost, and the shard no longer has the session data to determine whether " +
                "it took effect. Read the entry before retrying.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.SessionExpired or OperationStatus.Overtaken when !operation.IsWrite => new GridUnavailableException(
                $"The reply to {operation.Kind} on {where} was lost, and the read cannot be retried in order with this client's other " +
                "operations on the key. Read again.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Overtaken => new GridUnavailableException(
                $"{operation.Kind} on {where} did not reach the shard before a later operation of this client on the same key took effect; " +
                "nothing was changed. Retry the operation.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Overloaded when result.IsHeldUp => new GridOverloadedException(
                $"{operation.Kind} on {where} could not complete{unchanged}: {Encoding.UTF8.GetString(result.Value)}.")
            { Shard = shard, Keyspace = operation.Keyspace, IsCongestion = true },
            OperationStatus.Overloaded when result.HasValue && operation.IsWrite => new GridOverloadedException(
                $"There is no capacity for {operation.Kind} on {where}, and nothing was changed: {Encoding.UTF8.GetString(result.Value)}.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Overloaded when result.Number > 0 && operation.IsWrite => new GridOverloadedException(
                $"Cannot create keyspace '{operation.Keyspace}': shard {shard} has reached the limit of {result.Number} non-empty keyspaces; " +
                "nothing was changed. Clear an unused keyspace, or keep related data in one keyspace with key prefixes.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Overloaded => new GridOverloadedException(
                $"Shard {shard} has no capacity for {operation.Kind} on {where}{unchanged}. Retry later, or give the silos more memory.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Invalid when result.Number != 0 => new GridWrongTypeException(
                $"{operation.Kind} on {where} needs a string, but the key holds a {(EntryType)result.Number}{unchanged}. Use another key, or delete it first.")
            { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Invalid when Encoding.UTF8.GetString(result.Value).Split(' ', 2) is [UniqueIndexes.ErrorCode, var violation] =>
                new GridDuplicateException(
                    UniqueIndexes.IndexIn(violation), $"{operation.Kind} on {where} was rejected{unchanged}: {violation}.")
                { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Invalid when Encoding.UTF8.GetString(result.Value).Split(' ', 2) is [StoreErrorCodes.Unavailable, var cause] =>
                new GridUnavailableException($"{operation.Kind} on {where} failed{unchanged}: {cause}.")
                { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Invalid when !result.Value.IsEmpty && Encoding.UTF8.GetString(result.Value).Split(' ', 2) is [var code, var reason] =>
                new GridCommandException(code, $"{operation.Kind} on {where} was rejected{unchanged}: {reason}.")
                { Shard = shard, Keyspace = operation.Keyspace },
            OperationStatus.Invalid when result.HasValue => GridAccessDeniedException.ForGrant(
                $"run {operation.Kind} on keyspace '{operation.Keyspace}'", GrantFor(operation), operation.Keyspace, shard),
            _ => new GridException(
                $"Shard {shard} rejected {operation.Kind} on {where} as invalid{unchanged}. " +
                "The silo's limits may be lower than this client's; compare their versions.")
            { Shard = shard, Keyspace = operation.Keyspace },
        };
    }
}
