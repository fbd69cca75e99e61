using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Silo;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class SpareStateTests : IDisposable
{
    private const long NowMs = 1_000_000;

    private readonly ShardCopy _copy = new(0, new CopyName("a", Guid.NewGuid()), new PagePool()) { State = CopyState.Complete };
    private readonly GridOptions _options = new();
    private readonly SpareState _spare = new();

    public SpareStateTests() => _copy.Store.GetOrCreate(0, "k").Set("key"u8, KeyHash.Compute("key"u8), new byte[300 << 10], 0, 1);

    public void Dispose() => _copy.Dispose();

    [Fact]
    public void A_copy_that_was_moved_away_is_not_kept()
    {
        Assert.False(_spare.TryKeep(_copy, _options.ToNodeOptions(), NowMs));
        _copy.FreshAtMs = NowMs - _options.ReplicaTimeoutMs;
        Assert.False(_spare.TryKeep(_copy, _options.ToNodeOptions(), NowMs));
    }

    [Fact]
    public void A_restored_copy_is_kept_until_it_is_released()
    {
        _copy.NoteRestored(new DiskOrigin(_copy.Name.CopyId, null), 0, 0);
        Assert.False(_spare.TryKeep(_copy, new GridOptions { Rebalance = false }.ToNodeOptions(), NowMs));
        Assert.True(_spare.TryKeep(_copy, _options.ToNodeOptions(), NowMs));
        Assert.True(_spare.TryKeep(_copy, _options.ToNodeOptions(), NowMs + 60_000));
        _spare.Release();
        Assert.False(_spare.TryKeep(_copy, _options.ToNodeOptions(), NowMs + 60_000));
    }

    [Fact]
    public void A_copy_that_was_cut_off_is_kept_for_a_limited_time_and_is_no_spare_once_it_follows()
    {
        _copy.FreshAtMs = NowMs - 20_000;
        Assert.True(_spare.TryKeep(_copy, _options.ToNodeOptions(), NowMs));
        Assert.True(_spare.IsSpare(_copy));
        Assert.False(_spare.TryKeep(_copy, _options.ToNodeOptions(), NowMs + 600_000));
        _copy.FreshAtMs = NowMs + 1;
        Assert.False(_spare.IsSpare(_copy));
    }
}
