using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Xunit;

namespace Grid.Tests.Following;

public sealed class FollowTargetTests : IDisposable
{
    private readonly LinkRig _rig = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _rig.Dispose();

    [Fact]
    public async Task A_sync_waits_for_a_slow_disk()
    {
        (int rejections, int flushed) = (30, 0);
        _rig.Intercept = (_, durability) =>
        {
            if (durability == Durability.Persisted && rejections-- > 0)
                throw new GridNotPersistedException("The disk is behind.");
            flushed += durability == Durability.Persisted ? 1 : 0;
            return null;
        };
        await _rig.Target.CompleteSyncAsync(Token);
        Assert.Equal(_rig.ShardCount, flushed);
    }

    [Fact]
    public async Task A_failed_disk_prevents_a_planned_promotion_but_not_reads()
    {
        _rig.Intercept = static (_, durability) => durability == Durability.Persisted ? throw new GridNotPersistedException("It failed.") : null;
        await _rig.Target.BeginSyncAsync(Token);
        await _rig.Target.CompleteSyncAsync(Token);
        Assert.True(_rig.Target.Link.IsComplete);
        await Assert.ThrowsAsync<GridException>(() => _rig.Target.DrainAsync(new DrainedSession(), new PromoteRequest(), Token));
        Assert.True(_rig.Target.HasDrained);
    }

    [Fact]
    public async Task Status_shows_each_sync_even_after_it_has_ended()
    {
        HashSet<long> numbers = [LinkProgress.StoredStatusOf(_rig.Target.Link).SyncNumber];
        for (int sync = 0; sync < 2; sync++)
        {
            await _rig.Target.ResetAsync(Token);
            await _rig.Target.CompleteSyncAsync(Token);
            Assert.True(numbers.Add(LinkProgress.StoredStatusOf(_rig.Target.Link).SyncNumber));
        }
    }

    private sealed class DrainedSession : IFollowSession
    {
        public Task RunAsync(CancellationToken cancellation) => throw new NotSupportedException();

        public Task<FollowComparison> VerifyAsync(CancellationToken cancellation) => throw new NotSupportedException();

        public Task<string[]> DrainAsync(PromoteRequest request, CancellationToken cancellation) => Task.FromResult<string[]>([]);
    }
}
