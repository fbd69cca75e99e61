using Grid.Formats.Buffers;
using Grid.Node.FullSync;
using Grid.Replication.Replica;

namespace Grid.Node.Replicas;

/// <content>Runs a delta sync: its steps on turns, and its requests through the owner.</content>
internal sealed partial class ReplicaHost
{
    void IReplicaOutput.BeginDelta(long attach) => _ = OnTurnAsync(() => RunDeltaAsync(attach));

    private async Task RunDeltaAsync(long attach)
    {
        while (await WorkUntilRequestAsync(attach) is { } request)
        {
            byte[] response = await owner.CompareAsync(attach, request);
            Run((replica, now) => replica.OnDeltaResponse(attach, response, now));
        }
    }

    /// <returns>The next request, or null if the sync has ended.</returns>
    private async Task<byte[]?> WorkUntilRequestAsync(long attach)
    {
        PooledBuffer? request = null;
        await Task.Factory.StartNew(
            () => StepSlices.RunAllAsync(OnTurnAsync, RunSlice),
            CancellationToken.None,
            TaskCreationOptions.DenyChildAttach,
            services.Background).Unwrap();
        byte[]? bytes = request?.Span.ToArray();
        request?.Release();
        return bytes;

        bool RunSlice()
        {
            bool more = false;
            Run((replica, now) => more = StepSlices.Run(() => replica.ContinueDelta(attach, now, out request)));
            return more;
        }
    }

    private Task<T> OnTurnAsync<T>(Func<T> turn) => Task.Factory.StartNew(turn, CancellationToken.None, TaskCreationOptions.DenyChildAttach, turns);
}
