using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Operations;

namespace Grid.Client.Queries;

/// <summary>Sends commands that have no key to a chosen shard, or to all.</summary>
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

    /// <summary>Sends one command to every shard, as a single call. It fails with the error of the first shard that has one.</summary>
    public static ValueTask<T[]> ReadAllShards<T>(
        this KeyspaceCalls calls, ReadOnlySpan<byte> command, ResultReader<T> reader, in CallSettings settings, CancellationToken token)
    {
        if (token.IsCancellationRequested)
            return ValueTask.FromCanceled<T[]>(token);
        ManyOperation<T> call = new(Math.Max(1, calls.Dispatcher.ShardCount), reader);
        call.Begin(calls.Dispatcher.Calls, calls.Name, OperationKind.ReadCommand, settings.ForPrimary, null, token);
        calls.Dispatcher.StartOnAll(call, new Operation { Kind = OperationKind.ReadCommand, Value = command, Scope = OperationScope.Keyspace });
        return call.UnwrapAsync();
    }

    /// <summary>Observes the failure of a read that its query may end without awaiting.</summary>
    public static Task<T> Observed<T>(this Task<T> read)
    {
        if (!read.IsCompletedSuccessfully)
            _ = read.ContinueWith(static failed => failed.Exception, default, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        return read;
    }

    /// <summary>Returns the results of a call, or throws the first of its errors.</summary>
    public static async ValueTask<T[]> UnwrapAsync<T>(this ManyOperation<T> call)
    {
        try
        {
            return await call.Task.ConfigureAwait(false);
        }
        catch (GridManyException some)
        {
            throw some.Failures[0].Error;
        }
    }
}
