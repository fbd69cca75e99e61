using Grid.Silo.Snapshots;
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
        using TieringPause pause = new(_time, () => _calls++);

        pause.Extend();
        Advance(periods: 3 * TieringPause.StepsPerExtension, static () => { });
        Assert.Equal(TieringPause.StepsPerExtension, _calls);
        pause.Extend();
        Advance(periods: 3 * TieringPause.StepsPerExtension, static () => { });

        Assert.Equal(2 * TieringPause.StepsPerExtension, _calls);
    }

    [Fact]
    public void An_endless_sync_does_not_keep_the_process_from_being_optimized()
    {
        using TieringPause pause = new(_time, () => _calls++);

        Advance(periods: 2 * TieringPause.MaxSteps, pause.Extend);

        Assert.Equal(TieringPause.MaxSteps, _calls);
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
