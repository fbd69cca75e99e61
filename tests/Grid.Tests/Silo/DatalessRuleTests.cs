using System.Net;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Core.Tests.Formats.Oracles;
using Grid.Replication.Suspension;
using Grid.Silo;
using Grid.Silo.Hosting;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Metadata.Consensus;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the individual rules for silos with <see cref="GridOptions.HoldsData"/> set to false.</summary>
public sealed class DatalessRuleTests
{
    private static readonly FakeSilo Own = new(port: 1);
    private static readonly FakeSilo Other = new(port: 2);

    private readonly FakeMembership _members = new();

    public DatalessRuleTests() => _members.Set(Own.SiloAddress, SiloStatus.Active);

    [Fact]
    public void A_silo_that_announced_itself_before_its_row_appeared_is_never_in_the_view_of_the_data()
    {
        SiloMembership membership = new(_members, Own);
        Assert.Same(membership.Current, membership.Current.Data);

        membership.MarkDataless(Other.Address);
        membership.MarkDataless(new FakeSilo(port: 3).Address);
        _members.Set(Other.SiloAddress, SiloStatus.Active);

        Assert.Equal([Own.Address, Other.Address], membership.Current.Active);
        Assert.Equal([Own.Address], membership.Current.Data.Alive);
        Assert.Same(membership.Current.Data, membership.Current.Data);
    }

    [Fact]
    public void Only_silos_without_a_row_are_forgotten()
    {
        SiloMembership membership = new(_members, Own);
        string vanished = new FakeSilo(port: 3).Address;
        membership.MarkDataless(Other.Address);
        membership.MarkDataless(vanished);
        for (int version = 0; version < 200; version++)
            _members.Set(Other.SiloAddress, SiloStatus.Dead);

        membership.MarkDataless(new FakeSilo(port: 4).Address);

        Assert.True(membership.IsDataless(Other.Address));
        Assert.False(membership.IsDataless(vanished));
    }

    [Fact]
    public void The_view_reports_when_no_silo_holds_data()
    {
        SiloMembership membership = new(_members, Own, options: Options.Create(new GridOptions { HoldsData = false }));
        Assert.Contains("Grid:HoldsData", membership.Current.MissingData);

        _members.Set(Other.SiloAddress, SiloStatus.Active);

        Assert.Null(membership.Current.MissingData);
        Assert.False(membership.HoldsData);
    }

    [Theory]
    [InlineData("a", "b c", true)]
    [InlineData("a", "b v w x y z", false)]
    [InlineData("x", "a b", true)]
    [InlineData("x", "a v w y z", false)]
    public void Only_silos_with_data_are_witnesses_of_a_suspension(string silo, string witnesses, bool isSuspended)
    {
        string[] dataSilos = ["a", "b", "c"];

        Suspensions? next = Suspensions.None.Suspend(silo, witnesses.Split(' '), [.. dataSilos, "v", "w", "x", "y", "z"], dataSilos);

        Assert.Equal(isSuspended, next is not null);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_restarted_silo_does_not_await_one_that_held_no_data(bool heldData)
    {
        _members.Set(Other.SiloAddress, SiloStatus.Dead);
        string role = heldData ? "shop" : "grid-no-data";
        MembershipEntry row = new() { SiloAddress = Other.SiloAddress, Status = SiloStatus.Dead, RoleName = role };
        AwaitedSilos awaited = new(
            new SiloMembership(_members, Own), new GridSettings(Options.Create(new GridOptions())), NullLogger<AwaitedSilos>.Instance);

        awaited.ExpectOthers(new MembershipTableData([Tuple.Create(row, "tag")], new TableVersion(1, "tag")), lastHere: null);

        Assert.Equal(heldData, awaited.IsAny(0));
    }

    [Theory]
    [InlineData("silo-1/copies", true)]
    [InlineData("silo-1/records", true)]
    [InlineData("silo-2/copies", false)]
    public void The_data_in_its_own_folder_is_not_abandoned(string folder, bool isRefused)
    {
        using TemporaryFolder home = new();
        GridOptions options = new() { HoldsData = false, DataDirectory = home.Root };
        File.WriteAllText(Path.Combine(Directory.CreateDirectory(home.File(folder)).FullName, "file"), "data");

        Assert.Equal(isRefused, DatalessValidator.FindAbandonedData(options, port: 1) is not null);
        Assert.Null(options.FolderOf(Own.SiloAddress.Endpoint, "copies"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Production_requires_a_data_directory_only_for_data(bool holdsData)
    {
        ProductionRequirements requirements = new()
        {
            Grid = new GridOptions { Profile = GridProfile.Production, HoldsData = holdsData },
            Security = new() { AllowInsecure = true },
            Seeds = null,
            SeedsKey = "",
            Address = null,
        };

        Assert.Equal(holdsData, requirements.Check() is not null);
    }

    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("all-instances")]
    public async Task It_neither_bootstraps_nor_stands_for_election_nor_offers_a_vote(string seed)
    {
        RegisterSettings settings = new()
        {
            ClusterId = "test",
            ServiceId = "test",
            Address = Own.SiloAddress.Endpoint,
            Silos = [new HostPort(seed, Own.SiloAddress.Endpoint.Port)],
            HasAnyPort = true,
            IsDataless = true,
            Resolve = static _ => Task.FromResult<IPAddress[]>([IPAddress.Loopback]),
        };
        await using RegisterNode node =
            new(settings, new VoterHost(null, NullLogger<VoterHost>.Instance), NullLogger<RegisterNode>.Instance);

        Task joining = node.JoinAsync(TestContext.Current.CancellationToken);
        while (node.Waiting is null && !joining.IsCompleted)
            await Task.Delay(50, TestContext.Current.CancellationToken);

        Assert.Contains("never bootstraps", node.Waiting);
        Assert.False(node.VoterHandshake.Election is { IsCandidate: true });
        Assert.Empty(VoterSupervisor.Able([node.VoterHandshake]));
    }
}
