using Grid.Server.Serving;
using Grid.Tests.Silo;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests when a standalone silo releases the pages of its program files.</summary>
public sealed class UnusedCodeReleaseTests : IProgramPages, IDisposable
{
    private const int TicksPerHour = 720;

    private readonly FakeProcess _process = new();
    private readonly UnusedCodeRelease _release;
    private readonly List<int> _unmappedAt = [];
    private readonly List<int> _evictedAt = [];
    private int _ticks;

    public UnusedCodeReleaseTests() =>
        _release = new UnusedCodeRelease(TimeProvider.System, NullLogger<UnusedCodeRelease>.Instance) { Process = _process, Pages = this };

    public void Dispose() => _release.Dispose();

    [Fact]
    public void Only_an_idle_silo_releases_code_and_it_maps_its_working_set_again_first()
    {
        Run(TicksPerHour, cpuSeconds: 1);
        Assert.Empty(_unmappedAt);

        Run(1 + UnusedCodeRelease.TicksUntilEviction);
        Assert.Equal([TicksPerHour], _unmappedAt);
        Assert.Equal([TicksPerHour + UnusedCodeRelease.TicksUntilEviction], _evictedAt);
    }

    [Fact]
    public void The_pauses_between_releases_grow_to_an_hour()
    {
        Run(TicksPerHour / 30);
        Assert.Equal(4, _unmappedAt.Count);

        Run(2 * TicksPerHour);
        _unmappedAt.Clear();
        Run(24 * TicksPerHour);
        Assert.InRange(_unmappedAt.Count, 23, 24);
    }

    void IProgramPages.Unmap() => _unmappedAt.Add(_ticks);

    void IProgramPages.Evict() => _evictedAt.Add(_ticks);

    private void Run(int ticks, int cpuSeconds = 0)
    {
        for (int end = _ticks + ticks; _ticks < end; _ticks++)
        {
            _process.CpuTime += TimeSpan.FromSeconds(cpuSeconds);
            _release.Tick();
        }
    }
}
