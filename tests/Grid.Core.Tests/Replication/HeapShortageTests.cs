using Grid.Replication.Demotion;
using Grid.Replication.Layout;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests when a silo gives up its copies because of its application's memory.</summary>
public sealed class HeapShortageTests
{
    private static readonly HeapInputs Leaked = new(IsExhausted: true, OtherBytes: 800, LimitBytes: 1000, Cluster(3), NeededSilos: 2);

    private readonly HeapShortage _shortage = new("b");

    [Fact]
    public void A_shortage_needs_a_failed_allocation_in_a_heap_that_the_application_has_taken()
    {
        Assert.Null(After(Leaked with { IsExhausted = false }));
        Assert.Null(After(Leaked with { OtherBytes = 400 }));
        Assert.Equal(800, After(Leaked));
    }

    [Fact]
    public void A_shortage_ends_only_when_the_application_releases_memory()
    {
        After(Leaked);

        Assert.NotNull(After(Leaked with { IsExhausted = false, OtherBytes = 700 }));
        Assert.Null(After(Leaked with { OtherBytes = 500 }));
    }

    [Fact]
    public void An_application_that_is_as_large_on_all_silos_has_no_shortage()
    {
        Assert.Null(After(Leaked with { LeastPeerShare = 0.7 }));
        Assert.NotNull(After(Leaked with { LeastPeerShare = 0.5 }));
        Assert.NotNull(After(Leaked with { LeastPeerShare = 0.7 }));
        Assert.Null(After(Leaked with { LeastPeerShare = 0.75 }));
    }

    [Theory]
    [InlineData(1, 1, 0, false)]
    [InlineData(2, 1, 0, true)]
    [InlineData(2, 2, 0, false)]
    [InlineData(3, 1, 1, false)]
    [InlineData(6, 2, 2, true)]
    [InlineData(6, 2, 3, false)]
    public void At_most_half_of_the_silos_give_up_their_copies_and_writes_stay_possible(int silos, int needed, int others, bool begins)
    {
        string[] peers = [.. Enumerable.Range(0, others).Select(static peer => $"c{peer}")];

        Assert.Equal(begins, After(Leaked with { Standings = Cluster(silos, peers), NeededSilos = needed }) is not null);
    }

    [Fact]
    public void Of_two_that_began_at_once_the_later_address_withdraws()
    {
        After(Leaked);

        Assert.NotNull(After(Leaked with { Standings = Cluster(3, "c") }));
        Assert.Null(After(Leaked with { Standings = Cluster(3, "a") }));
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public void A_silo_with_a_failed_disk_does_not_count_for_the_writes(int needed, bool begins)
    {
        Standings standings = new([new("a") { Demotion = DemotionKind.FailedDisk }, new("b"), new("c")]);

        Assert.Equal(begins, After(Leaked with { Standings = standings, NeededSilos = needed }) is not null);
    }

    private static Standings Cluster(int silos, params string[] leaking) => new(
    [
        new("b"),
        .. leaking.Select(static silo => new SiloState(silo) { Demotion = DemotionKind.NoHeap }),
        .. Enumerable.Range(0, silos - 1 - leaking.Length).Select(static silo => new SiloState($"h{silo}")),
    ]);

    private long? After(HeapInputs inputs)
    {
        _shortage.Update(inputs);
        return _shortage.OtherBytes;
    }
}
