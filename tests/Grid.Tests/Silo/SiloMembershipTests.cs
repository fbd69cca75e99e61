using Grid.Replication.Suspension;
using Grid.Silo.Membership;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the translation of Orleans membership for the replication layer.</summary>
public sealed class SiloMembershipTests
{
    [Fact]
    public async Task That_silos_are_still_alive_is_no_change()
    {
        FakeSilo local = new();
        FakeMembership members = new();
        members.Reported.Add(members.CurrentSnapshot);
        foreach (SiloStatus status in (SiloStatus[])[SiloStatus.Active, SiloStatus.Dead])
        {
            members.Set(local.SiloAddress, status);
            members.Reported.AddRange([members.CurrentSnapshot, members.CurrentSnapshot]);
        }

        List<long> versions = [];
        await foreach (ClusterMembershipSnapshot reported in new SiloMembership(members, local).Updates.WithCancellation(TestContext.Current.CancellationToken))
        {
            versions.Add(reported.Version.Value);
            if (reported == members.CurrentSnapshot)
                break;
        }

        Assert.Equal([0, 1, 2], versions);
    }

    [Fact]
    public async Task A_suspension_is_an_update_that_interrupts_calls_and_leaves_the_silo_alive()
    {
        FakeMembership members = new();
        string other = new FakeSilo(2).SiloAddress.ToParsableString();
        members.Set(SiloAddress.FromParsableString(other), SiloStatus.Active);
        members.Reported.Add(members.CurrentSnapshot);
        SiloMembership membership = new(members, new FakeSilo());
        await using IAsyncEnumerator<ClusterMembershipSnapshot> updates =
            membership.Updates.GetAsyncEnumerator(TestContext.Current.CancellationToken);
        Assert.True(await updates.MoveNextAsync());
        CancellationToken call = membership.NextSuspension;

        membership.Learn(new Suspensions(2, [other]), isStored: false);
        membership.Learn(new Suspensions(1, []), isStored: true);
        Assert.True(await updates.MoveNextAsync());
        Assert.Equal([other], membership.Current.Alive);
        Assert.Empty(membership.Current.Active.Concat(membership.Current.Reachable));
        Assert.True(call.IsCancellationRequested);

        call = membership.NextSuspension;
        membership.Learn(new Suspensions(3, []), isStored: false);
        Assert.True(await updates.MoveNextAsync());
        Assert.Equal([other], membership.Current.Active);
        Assert.False(call.IsCancellationRequested);
    }
}
