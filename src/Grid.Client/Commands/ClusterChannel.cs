using Grid.Client.Keyspaces;
using Grid.Formats.Operations;

namespace Grid.Client.Commands;

/// <summary>Sends commands to the primaries of the cluster. Thread-safe.</summary>
internal sealed class ClusterChannel(KeyspaceCalls calls, IGridSerializer serializer) : CommandChannel(calls.Name, serializer)
{
    public KeyspaceCalls Calls => calls;

    public override DateTimeOffset UtcNow => calls.Dispatcher.Clock.Time.GetUtcNow();

    /// <summary>Returns a channel with the options and serializer of a keyspace object.</summary>
    /// <exception cref="NotSupportedException">The keyspace is not Grid's own implementation.</exception>
    public static ClusterChannel Of(IKeyspace keyspace)
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        return keyspace is Keyspaces.Keyspace own
            ? (ClusterChannel)(own.Channel ??= new ClusterChannel(own.Calls, own.Serializer))
            : throw new NotSupportedException(
                $"{keyspace.GetType()} does not support this operation. Use a keyspace from a Grid client, or InProcessGrid in tests.");
    }

    public override ValueTask<GridValue<T>> WaitAsync<T>(
        byte[][] keys, string? line, Func<ValueTask<GridValue<T>>> attempt, TimeSpan timeout, CancellationToken token) =>
        timeout >= TimeSpan.Zero || timeout == Timeout.InfiniteTimeSpan
            ? KeyWaiter.WaitAsync(calls, keys, line, attempt, timeout, token)
            : throw new ArgumentOutOfRangeException(nameof(timeout), timeout, "The timeout must not be negative, unless it is infinite.");

    public override ValueTask<T> SendAsync<T>(
        CommandEffect effect,
        ReadOnlySpan<byte> key,
        CommandBuilder command,
        ReplyParser<T> parser,
        object? state,
        in CallOptions options,
        CancellationToken token)
    {
        using (command)
        {
            if (effect == CommandEffect.Take && !token.IsCancellationRequested)
                token = CancellationToken.None;
            OperationKind kind = effect == CommandEffect.Read ? OperationKind.ReadCommand : OperationKind.WriteCommand;
            Operation operation = new() { Kind = kind, Value = command.Written, Scope = command.Scope };
            return calls.Command(key, operation, parser.ResultReader, state, options, token, command.FormatLevel);
        }
    }
}
