using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Operations;

namespace Grid.Client.Queries;

/// <summary>Sends commands that have no key to a chosen shard.</summary>
internal static class ShardCommands
{
    public static ValueTask<T> ReadShard<T>(
        this KeyspaceCalls calls, ShardPipeline shard, ReadOnlySpan<byte> command, ResultReader<T> reader, in CallSettings settings, CancellationToken token)
    {
        if (token.IsCancellationRequested)
            return ValueTask.FromCanceled<T>(token);
        SingleOperation<T> call = SingleOperation<T>.Rent(calls.Dispatcher.Calls, calls.Name, OperationKind.ReadCommand, settings.ForPrimary, reader, null, token);
        ValueTask<T> task = call.Task;
        calls.Dispatcher.StartOn(shard, call, new Operation { Kind = OperationKind.ReadCommand, Value = command, Scope = OperationScope.Keyspace });
        return task;
    }
}
