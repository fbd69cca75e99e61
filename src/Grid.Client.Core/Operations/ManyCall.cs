using Grid.Formats.Operations;

namespace Grid.Client.Operations;

/// <summary>The parameters of a multi-key call.</summary>
/// <typeparam name="T">The result type for each key.</typeparam>
/// <param name="Kind">The operation to perform on each key.</param>
/// <param name="Reader">Converts each result.</param>
/// <param name="Unreadable">Creates the result for a value that cannot be deserialized, or null to fail that key.</param>
/// <param name="Settings">The call's settings.</param>
/// <param name="Token">The caller's cancellation token.</param>
internal readonly record struct ManyCall<T>(OperationKind Kind, ResultReader<T> Reader, Func<GridSerializationException, T>? Unreadable, CallSettings Settings, CancellationToken Token)
{
    /// <summary>Receives each result from the primaries, or null.</summary>
    public ResultObserver? Observer { get; init; }
}
