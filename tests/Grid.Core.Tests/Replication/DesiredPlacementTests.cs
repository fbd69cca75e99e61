using Grid.Core.Tests.Replication.Rigs;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>
/// Checks that a primary reaches the desired placement by adding replicas before it drops any, so that the count never falls.
/// </summary>
public sealed class DesiredPlacementTests
{
    private static readonly PrimaryOptions One = new() { Replicas = 1 };

    [Fact]
    public void A_copy_is_dropped_only_when_its_replacement_is_in_sync()
    {
        PrimaryRig rig = new PrimaryRig(One).With("b");
        Want(rig, "c");
        Assert.Null(rig.Writing);
        Assert.Contains("c", rig.Started);

        Assert.Equal(AttachAnswer.Accepted, rig.Attach("c"));
        Assert.Null(rig.Writing);
        rig.Acknowledge("c");
        Assert.Equal(["b", "c"], rig.Writing!.Members.Select(member => member.Silo));
        rig.RecordLands();
        Assert.Equal(["c"], rig.Writing!.Members.Select(member => member.Silo));
        rig.RecordLands();

        rig.Wait(100, "b", "c");
        Assert.DoesNotContain("b", rig.Core.Links.Select(link => link.Silo));
        Assert.Equal(AttachAnswer.NotWanted, rig.Attach("b"));
        Assert.Equal(["c"], rig.Core.Record.Members.Select(member => member.Silo));
    }

    [Fact]
    public void More_copies_than_are_wanted_in_the_end_are_kept_until_all_are_in_sync_that_count()
    {
        PrimaryRig rig = new PrimaryRig(new PrimaryOptions { Replicas = 2 }).With("b", "c");
        Want(rig, "c", "d", "e");
        rig.Attach("d");
        rig.Acknowledge("d");
        rig.RecordLands();
        Assert.Equal(["c", "d"], rig.Writing!.Members.Select(member => member.Silo));
        rig.RecordLands();
        Assert.Equal(AttachAnswer.Accepted, rig.Attach("e"));
        rig.Acknowledge("e");
        rig.RecordLands();
        Assert.Equal(["c", "d", "e"], rig.Core.Record.Members.Select(member => member.Silo));
    }

    [Fact]
    public void A_wanted_copy_that_fails_leaves_the_old_one_where_it_is()
    {
        PrimaryRig rig = new PrimaryRig(One).With("b");
        Want(rig, "c");
        rig.Attach("c");
        rig.SilosAre("a", "b");
        rig.Wait(5000, "b");
        Assert.Null(rig.Writing);
        Assert.Equal(["b"], rig.Core.Record.Members.Select(member => member.Silo));
        Assert.Contains("b", rig.Core.Links.Select(link => link.Silo));
    }

    [Fact]
    public void A_member_that_is_not_wanted_stays_while_the_wanted_one_is_not_well()
    {
        PrimaryRig rig = new PrimaryRig(new PrimaryOptions { Replicas = 1, ReplicaTimeoutMs = 1000 }).With("b");
        Want(rig, "c");
        rig.Attach("c");
        rig.Acknowledge("c");
        rig.SilosAre("a", "b");
        rig.RecordLands();
        while (rig.Writing is not null)
            rig.RecordLands();
        Assert.Equal(["b"], rig.Core.Record.Members.Select(member => member.Silo));
    }

    [Fact]
    public void Without_a_desired_placement_vacancies_are_filled_but_not_on_draining_silos()
    {
        PrimaryRig rig = new(One, others: ["b", "c"]);
        rig.Core.Avoid(["b"]);
        rig.Started.Clear();
        rig.Wait(5000);
        Assert.Equal(["c"], rig.Started.Distinct());
        Assert.Null(rig.Core.Wanted);
    }

    [Fact]
    public void A_vacancy_is_filled_elsewhere_when_the_wanted_silo_is_gone()
    {
        PrimaryRig rig = new PrimaryRig(One, others: ["b", "c"]);
        Want(rig, "z");
        rig.Started.Clear();
        rig.Wait(5000);
        Assert.Single(rig.Started.Distinct());
    }

    [Fact]
    public void An_awaited_silos_replica_is_not_replaced_unless_too_few_remain()
    {
        foreach ((int minInSync, int made) in ((int, int)[])[(0, 0), (1, 1)])
        {
            PrimaryRig rig = new PrimaryRig(new PrimaryOptions { Replicas = 1, MinInSync = minInSync }, others: ["b", "c"]).With("b");
            rig.Core.AwaitSilos(true);
            rig.SilosAre("a", "c");
            rig.Started.Clear();
            rig.Wait(5000);
            Assert.Equal(made, rig.Started.Distinct().Count());

            rig.Core.AwaitSilos(false);
            rig.Wait(5000);
            Assert.Equal(["c"], rig.Started.Distinct());
        }
    }

    private static void Want(PrimaryRig rig, params string[] silos)
    {
        rig.SilosAre(["a", "b", .. silos.Where(silo => silo is not ("a" or "b" or "z"))]);
        rig.Core.Want(silos, rig.Now);
    }
}
