using Grid.Replication.Layout;
using Xunit;

namespace Grid.Core.Tests.Layout;

/// <summary>Tests when the traffic of three silos selects one of them for the primaries, and when it releases it.</summary>
public sealed class PrimaryAffinityTests
{
    private const int WindowMs = 2000;
    private const long EarlierOperations = 1_000_000_000;

    private readonly PrimaryAffinity _affinity = new();
    private TrafficSample[] _silos = [new("a", 0, 0, EarlierOperations, 0), new("b", 7000, 0, 0, 0), new("c", -50, 0, 0, 0)];
    private long _nowMs;

    public PrimaryAffinityTests() => _affinity.Measure(_silos, _nowMs);

    [Theory]
    [InlineData(0, 1000, 0, 0.5, "b")]
    [InlineData(0, 999, 0, 0.5, null)]
    [InlineData(2000, 8000, 0, 0.5, "b")]
    [InlineData(2100, 8000, 0, 0.5, null)]
    [InlineData(0, 8000, 2000, 0.5, "b")]
    [InlineData(0, 8000, 2100, 0.5, null)]
    [InlineData(0, 8000, 0, 0.75, null)]
    public void A_port_is_selected_if_it_has_enough_operations_most_of_them_and_spare_cpu_time(
        int portA, int portB, int otherClients, double cpuShare, string? expected)
    {
        Run(2, portA, portB, otherClients, cpuShare);
        Assert.Null(_affinity.Selected);

        Run(1, portA, portB, otherClients, cpuShare);
        Assert.Equal(expected, _affinity.Selected);
    }

    [Theory]
    [InlineData(3900, 6000, 0, 0.5, "b")]
    [InlineData(4100, 6000, 0, 0.5, null)]
    [InlineData(0, 0, 600, 0.5, null)]
    [InlineData(0, 0, 400, 0.5, "b")]
    [InlineData(0, 600, 0, 0.5, "b")]
    [InlineData(0, 8000, 0, 0.75, null)]
    public void A_silo_is_released_if_others_get_the_traffic_or_it_is_short_of_cpu_time(
        int portA, int portB, int otherClients, double cpuShare, string? expected)
    {
        Run(3, portB: 8000);

        Run(2, portA, portB, otherClients, cpuShare);
        Assert.Equal("b", _affinity.Selected);
        Run(1, portA, portB, otherClients, cpuShare);
        Assert.Equal(expected, _affinity.Selected);
    }

    [Theory]
    [InlineData(2000, 8000, 0.5, "b")]
    [InlineData(2100, 8000, 0.5, null)]
    [InlineData(0, 999, 0.5, null)]
    [InlineData(0, 8000, 0.75, null)]
    public void One_window_selects_a_port_that_has_had_most_operations_since_the_start(
        int earlierOperations, int portB, double cpuShare, string? expected)
    {
        _silos[0] = _silos[0] with { Executed = earlierOperations };
        _affinity.Reset();
        _affinity.Measure(_silos, _nowMs);

        Run(1, portB: portB, cpuShare: cpuShare);

        Assert.Equal(expected, _affinity.Selected);
    }

    [Fact]
    public void Bursts_and_alternating_ports_select_no_silo()
    {
        for (int i = 0; i < 10; i++)
        {
            Run(2, portA: 8000);
            Run(2, portB: 8000);
            Run(1);
            Assert.Null(_affinity.Selected);
        }
    }

    [Fact]
    public void A_release_is_immediate_but_the_next_selection_waits()
    {
        Run(3, portB: 8000);
        long selectedAtMs = _nowMs;

        Run(3, portA: 8000);
        Assert.Null(_affinity.Selected);
        for (int i = 0; i < 200 && _affinity.Selected is null; i++)
            Run(1, portA: 8000);

        Assert.Equal("a", _affinity.Selected);
        Assert.InRange(_nowMs - selectedAtMs - PrimaryAffinity.MinSelectionIntervalMs, 0, PrimaryAffinity.WindowsPerChange * WindowMs);
    }

    [Fact]
    public void After_the_interval_the_primaries_move_from_one_port_to_another_without_a_release()
    {
        Run(200, portB: 8000);

        Run(2, portA: 8000);
        Assert.Equal("b", _affinity.Selected);
        Run(1, portA: 8000);
        Assert.Equal("a", _affinity.Selected);
    }

    [Fact]
    public void A_window_is_no_evidence_if_a_silo_has_not_responded_or_the_silos_have_changed()
    {
        Run(2, portB: 8000);
        TrafficSample silent = _silos[2];
        Advance(portA: 0, portB: 8000, otherClients: 0, cpuShare: 0);
        _affinity.Measure([_silos[0], _silos[1], silent], _nowMs);
        Run(2, portB: 8000);
        Assert.Null(_affinity.Selected);

        _silos = [_silos[0], _silos[1], _silos[2] with { Silo = "d" }];
        Run(3, portB: 8000);
        Assert.Null(_affinity.Selected);
        Run(1, portB: 8000);
        Assert.Equal("b", _affinity.Selected);
    }

    [Fact]
    public void The_silos_are_polled_only_while_there_is_traffic_that_could_change_the_decision()
    {
        Advance(portA: 0, portB: 0, otherClients: 8000, cpuShare: 0);
        Assert.False(_affinity.IsDue(_silos, _nowMs));

        Run(1, portB: 80_000);
        Assert.False(_affinity.IsDue(_silos, _nowMs + PrimaryAffinity.MinWindowMs - 1));
        Assert.True(_affinity.IsDue(_silos, _nowMs + PrimaryAffinity.MinWindowMs));

        Run(2, portB: 8000);
        Advance(portA: 0, portB: 0, otherClients: 0, cpuShare: 0);
        Assert.False(_affinity.IsDue(_silos, _nowMs));
        Advance(portA: 0, portB: 0, otherClients: 8000, cpuShare: 0);
        Assert.True(_affinity.IsDue(_silos, _nowMs));
    }

    /// <summary>Measures windows that each have these numbers of operations.</summary>
    private void Run(int windows, int portA = 0, int portB = 0, int otherClients = 0, double cpuShare = 0.5)
    {
        for (int i = 0; i < windows; i++)
        {
            Advance(portA, portB, otherClients, cpuShare);
            _affinity.Measure(_silos, _nowMs);
        }
    }

    private void Advance(int portA, int portB, int otherClients, double cpuShare)
    {
        int[] received = [portA, portB, 0];
        _nowMs += WindowMs;
        _silos = [.. _silos.Select((silo, i) => new TrafficSample(
            silo.Silo,
            silo.AtMs + WindowMs,
            silo.Received + received[i],
            silo.Executed + ((portA + portB + otherClients + i) / 3),
            silo.CpuMs + (long)(cpuShare * WindowMs)))];
    }
}
