using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Silo;
using Grid.Storage;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which copies from its disk keep a returning silo from being ready.</summary>
public sealed class InitialCopiesReadinessTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_returning_silo_does_not_wait_for_a_copy_that_is_only_a_spare(bool isSpare)
    {
        FakeTimeProvider time = new();
        using CopyHost host = new("a", new PagePool());
        ShardCopy copy = host.MakeCopy(0, Guid.NewGuid());
        copy.State = CopyState.Complete;
        copy.Store.GetOrCreate(0, "k").Set("key"u8, KeyHash.Compute("key"u8), new byte[300 << 10], 0, 1);
        copy.NoteRestored(new DiskOrigin(copy.Name.CopyId, null), 0, 0);
        HostedCopy restored = host.Restore(copy);
        Assert.Equal(isSpare, restored.Spare.TryKeep(copy, new GridOptions { Rebalance = isSpare }.ToNodeOptions(), nowMs: 1000));
        InitialCopiesReadiness readiness = InitialCopiesReadiness.Of(host, time);
        Assert.NotNull(readiness.Obstacle());

        time.Advance(TimeSpan.FromSeconds(10));
        readiness.OnPrimariesPolled(obstacle: null, hasAllCopies: true);

        Assert.Equal(isSpare, readiness.Obstacle() is null);
    }
}
