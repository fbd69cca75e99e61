namespace Grid.Client.Control;

/// <summary>An exception in a control reply, which the client throws with the same type.</summary>
/// <param name="Type">The name of the exception's class. The client replaces an unknown one with <see cref="GridException"/>.</param>
/// <param name="Message">The message.</param>
/// <param name="Keyspace">The affected keyspace.</param>
/// <param name="Shard">The affected shard.</param>
/// <param name="Detail">The code of a command error, or the index that has a duplicate.</param>
internal sealed record ControlError(string Type, string Message, string? Keyspace = null, int? Shard = null, string? Detail = null)
{
    public static ControlError Of(Exception error) => error is GridException grid
        ? new(grid.GetType().Name, grid.Message, grid.Keyspace, grid.Shard, DetailOf(grid))
        : new(error is ArgumentException ? nameof(ArgumentException) : error.GetType().Name, error.Message);

    public Exception ToException() => Type == nameof(ArgumentException) ? new ArgumentException(Message) : ToGridException();

    public GridException ToGridException() => Type switch
    {
        nameof(GridTimeoutException) => new GridTimeoutException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridIndeterminateException) => new GridIndeterminateException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridNotEnoughReplicasException) => new GridNotEnoughReplicasException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridNotPersistedException) => new GridNotPersistedException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridUnavailableException) => new GridUnavailableException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridOverloadedException) => new GridOverloadedException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridAccessDeniedException) => new GridAccessDeniedException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridConflictException) => new GridConflictException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridCounterException) => new GridCounterException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridSerializationException) => new GridSerializationException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridWrongTypeException) => new GridWrongTypeException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridCrossShardException) => new GridCrossShardException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridProcedureException) => new GridProcedureException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridProcedureNotFoundException) => new GridProcedureNotFoundException(Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridCommandException) => new GridCommandException(Detail ?? "", Message) { Keyspace = Keyspace, Shard = Shard },
        nameof(GridDuplicateException) => new GridDuplicateException(Detail ?? "", Message) { Keyspace = Keyspace, Shard = Shard },
        _ => new GridException(Message) { Keyspace = Keyspace, Shard = Shard },
    };

    private static string? DetailOf(GridException error) =>
        (error as GridCommandException)?.Code ?? (error as GridDuplicateException)?.Index;
}
