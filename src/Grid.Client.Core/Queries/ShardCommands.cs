using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Operations;
using Grid.Transport.Telemetry;

namespace Grid.Client.Queries;

/// <summary>Sends commands that have no key to a chosen shard, or to all.</summary>
internal static class ShardCommands
{
    public static ValueTask<T> ReadShard<T>(
        this KeyspaceCalls calls, ShardPipeline shard, ReadOnlySpan<byte> command, ResultReader<T> reader, in CallSettings settings, CancellationToken token)
    {
        if (token.IsCancellationRequested)
            return ValueTask.FromCanceled<T>(token);
        Operation read = new() { Kind = OperationKind.ReadCommand, Value = command, Scope = OperationScope.Keyspace };
        SingleOperation<T> call = SingleOperation<T>.Rent(
            calls.Dispatcher.Calls, calls.Name, read.Kind, settings.ForPrimary, reader, null, token, command: GridSpans.CommandOf(read));
        ValueTask<T> task = call.Task;
        calls.Dispatcher.StartOn(shard, call, read);
        return task;
    }

    /// <summary>Sends one command to every shard, as a single call. It fails with the error of the first shard that has one.</summary>
    public static ValueTask<T[]> ReadAllShards<T>(
        this KeyspaceCalls calls, ReadOnlySpan<byte> command, ResultReader<T> reader, in CallSettings settings, CancellationToken token)
    {
        if (token.IsCancellationRequested)
            return ValueTask.FromCanceled<T[]>(token);
        ManyOperation<T> call = new(Math.Max(1, calls.Dispatcher.ShardCount), reader);
        Operation read = new() { Kind = OperationKind.ReadCommand, Value = command, Scope = OperationScope.Keyspace };
        call.Begin(calls.Dispatcher.Calls, calls.Name, read.Kind, settings.ForPrimary, null, token, command: GridSpans.CommandOf(read));
        calls.Dispatcher.StartOnAll(call, read);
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
