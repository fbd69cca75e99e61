using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Tests.Simulation;

/// <summary>
/// Orleans calls to shard grains. They are rejected, delayed, reordered, lost and repeated, and may fail long before they are executed.
/// A request is read when it arrives, which detects a sender that reuses its buffer too early.
/// </summary>
/// <param name="world">The world.</param>
/// <param name="from">The calling silo, or null for an external client.</param>
internal sealed class SimGrainCalls(World world, SimSilo? from) : IShardTransport
{
    /// <summary>The time after which a call without a response fails.</summary>
    public const long TimeoutUs = 4_000_000;

    private readonly SimSilo?[] _known = new SimSilo?[world.Plan.Shards];

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        if (world.Happens(world.Plan.CallLost / 2))
            throw new InvalidOperationException("not connected");
        TaskCompletionSource<PooledBuffer> response = new();
        bool failsEarly = world.Happens(world.Plan.CallLost);
        if (failsEarly)
            world.After(world.Random.Below(5000), from, Fail);
        world.CallShard(from, _known, shard, TimeoutUs, Arrive, Fail);
        return new(response.Task);

        void Fail() => response.TrySetException(new TimeoutException("no response"));

        void Arrive(SimPrimary primary, Action answered)
        {
            world.Count("GrainCall");
            byte[] bytes = request.Span.ToArray();
            primary.Execute(bytes, reply =>
            {
                BatchStatus status = ReplyHeader.ReadStatus(reply);
                if (status is BatchStatus.NotPrimary or BatchStatus.Unavailable)
                    _known[shard] = null;

                // A rejection is final, so only a call that was executed or that failed can arrive again.
                if ((status == BatchStatus.Ok || response.Task.IsCompleted) && world.Happens(world.Plan.CallLost))
                    world.After(world.Random.Below(1_000_000), primary.Silo, () => primary.Execute(bytes, static _ => { }));
                world.Announce(primary.Silo, from, () =>
                {
                    answered();
                    response.TrySetResult(SimFront.HandOver(reply));
                });
            });
        }
    }
}
