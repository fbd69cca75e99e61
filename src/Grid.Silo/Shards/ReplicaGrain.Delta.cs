using Grid.Formats.Buffers;
using Grid.Node.Snapshots;
using Grid.Replication.Replica;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Grains;

/// <content>Runs a delta sync: its steps on the grain's turns, and its requests as calls to the primary.</content>
internal sealed partial class ReplicaGrain
{
    /// <inheritdoc/>
    public Task ReleaseSpareAsync()
    {
        if (host.Find(_shard) is not { IsSpare: true } hosted)
            return Task.CompletedTask;
        hosted.Spare.Release();
        return FollowAsync(epoch: 0, endedAttach: 0);
    }

    void IReplicaOutput.BeginDelta(long attach) => _ = OnTurnAsync(() => RunDeltaAsync(attach));

    private async Task RunDeltaAsync(long attach)
    {
        while (await WorkUntilRequestAsync(attach) is { } request)
        {
            byte[] response = [];
            try
            {
                response = await _primary!.CompareAsync(host.Silo, attach, request);
            }
            catch (Exception failure)
            {
                LogDeltaRequestFailed(failure, _shard);
            }

            Run((replica, now) => replica.OnDeltaResponse(attach, response, now));
        }
    }

    /// <returns>The next request, or null if the sync has ended.</returns>
    private async Task<byte[]?> WorkUntilRequestAsync(long attach)
    {
        PooledBuffer? request = null;
        await background.RunAsync(() => DeltaSlices.RunAllAsync(OnTurnAsync, RunSlice));
        byte[]? bytes = request?.Span.ToArray();
        request?.Release();
        return bytes;

        bool RunSlice()
        {
            bool more = false;
            Run((replica, now) => more = DeltaSlices.Run(() => replica.ContinueDelta(attach, now, out request)));
            return more;
        }
    }

    private Task<T> OnTurnAsync<T>(Func<T> turn) => Task.Factory.StartNew(turn, CancellationToken.None, TaskCreationOptions.DenyChildAttach, _turns);

    [LoggerMessage(EventId = 2871, Level = LogLevel.Debug,
        Message = "Shard {Shard}: a request of a delta sync failed; the replica will attach again")]
    private partial void LogDeltaRequestFailed(Exception failure, int shard);
}
