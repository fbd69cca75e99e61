using Grid.Formats.Vcs;
using Grid.Node.FullSync;
using Grid.Replication.Links;
using Grid.Silo;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

public sealed class TieringPauseTests
{
    private readonly FakeTimeProvider _time = new();
    private int _calls;

    [Fact]
    public void A_pause_ends_soon_after_the_last_item_and_can_start_again()
    {
        using TieringPause pause = new(_time, _ => _calls++) { IsEnabled = true };

        pause.Extend();
        Advance(periods: 3 * TieringPause.StepsPerExtension, static () => { });
        Assert.Equal(TieringPause.StepsPerExtension, _calls);
        pause.Extend();
        Advance(periods: 3 * TieringPause.StepsPerExtension, static () => { });

        Assert.Equal(2 * TieringPause.StepsPerExtension, _calls);
    }

    [Fact]
    public void A_process_that_has_not_asked_for_it_is_never_paused()
    {
        using TieringPause pause = new(_time, _ => _calls++);

        Advance(periods: 3, pause.Extend);

        Assert.Equal(0, _calls);
        Assert.False(new GridProcessOptions().PauseTieredCompilation);
    }

    [Fact]
    public void An_endless_sync_does_not_keep_the_process_from_being_optimized()
    {
        using TieringPause pause = new(_time, step =>
        {
            Assert.Equal(_calls++, step);
            TieringPause.CallNewMethod(step);
        })
        { IsEnabled = true };

        Advance(periods: 2 * TieringPause.MaxSteps, pause.Extend);

        Assert.Equal(TieringPause.MaxSteps, _calls);
    }

    [Fact]
    public void Each_step_calls_a_method_of_another_type() =>
        Assert.Distinct(Enumerable.Range(0, TieringPause.MaxSteps).Select(TieringPause.TypeOfStep));

    [Theory]
    [InlineData(VcsCodec.Lz4, 10, true)]
    [InlineData(VcsCodec.Lz4, 500, false)]
    [InlineData(VcsCodec.Zstd, 0, false)]
    public void Only_snapshots_that_do_not_need_recompiled_code_cause_a_pause(VcsCodec codec, long collectionBytes, bool pauses)
    {
        using TieringPause pause = new(_time, _ => _calls++) { IsEnabled = true };

        pause.OnChunk(new SyncAnnouncement(1, 0, Compressed: true, Guid.Empty, []) { Codec = codec }, rawBytes: 1000, collectionBytes);
        Advance(periods: 1, static () => { });

        Assert.Equal(pauses, _calls > 0);
    }

    private void Advance(int periods, Action each)
    {
        for (int i = 0; i < periods; i++)
        {
            each();
            _time.Advance(TieringPause.Period);
        }
    }
}
