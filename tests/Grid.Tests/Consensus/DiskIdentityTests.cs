using System.Text.Json;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Consensus;
using Grid.Replication.Consensus;
using Grid.Security;
using Grid.Silo.Metadata.Consensus;
using Grid.Silo.Operators;
using Grid.Tests.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Voters whose data directories are copied, moved or lost.</summary>
public sealed class DiskIdentityTests : IAsyncDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("grid-identity-").FullName;
    private readonly ListeningNode _a = new(), _b = new(), _c = new(), _elsewhere = new();

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        foreach (ListeningNode silo in new[] { _elsewhere, _a, _b, _c })
            await silo.DisposeAsync();
        Directory.Delete(_home, recursive: true);
    }

    [Fact]
    public async Task A_copy_of_a_running_voter_is_rejected_before_other_voters_see_it()
    {
        await BootstrapAsync();
        await CopyAsync(_c, "c");
        RegisterNode copy = _elsewhere.Start(Folder("copy"));
        OrleansConfigurationException refused =
            await Assert.ThrowsAsync<OrleansConfigurationException>(() => new DuplicateVoterCheck(copy).RunAsync(Ending));
        Assert.Contains(_c.Address.ToString(), refused.Message);
        Assert.DoesNotContain(_elsewhere.Address, _a.Node.Peers.KnownAddresses.Concat(_b.Node.Peers.KnownAddresses));

        await _c.StopAsync();
        await new DuplicateVoterCheck(copy).RunAsync(Ending);
    }

    [Fact]
    public async Task A_copy_of_a_member_without_a_vote_is_found_through_the_membership()
    {
        await _a.Start(Folder("a")).JoinAsync(Ending);
        _a.Node.Peers.Know([SiloAddress.New(_b.Endpoint, 1).ToParsableString()]);
        _b.Start(Folder("b"));
        await CopyAsync(_b, "b");
        DuplicateVoterCheck check = new(_elsewhere.Start(Folder("copy"), [_a.Address]));
        await Assert.ThrowsAsync<OrleansConfigurationException>(() => check.RunAsync(Ending));
    }

    [Fact]
    public async Task A_directory_at_a_new_address_that_names_no_silo_joins_only_when_the_cluster_contacts_it()
    {
        await BootstrapAsync();
        await _c.StopAsync();
        RegisterNode moved = _elsewhere.Start(Folder("c"), [_elsewhere.Address]);
        Task joining = moved.JoinAsync(Ending);
        await UntilAsync(() => moved.IsIsolated || joining.IsCompleted);
        Assert.NotNull((await RenewAsync(moved)).Obstacle);
        Assert.False(joining.IsCompleted);
        Assert.DoesNotContain(_elsewhere.Address, _a.Node.Peers.KnownAddresses.Concat(_b.Node.Peers.KnownAddresses));

        await _a.Node.Peers.HandshakeAsync(_elsewhere.Address, Ending);
        await joining.WaitAsync(ListeningNode.Timeout, Ending);
        Assert.Equal(_a.Node.Set, moved.Set);
    }

    [Fact]
    public async Task A_directory_at_a_new_address_joins_a_silo_that_it_names()
    {
        await BootstrapAsync();
        await _c.StopAsync();
        await _elsewhere.Start(Folder("c"), [_a.Address]).JoinAsync(Ending).WaitAsync(ListeningNode.Timeout, Ending);
        Assert.Equal(_a.Node.Set, _elsewhere.Node.Set);
    }

    [Fact]
    public void Silos_that_share_a_voter_id_are_not_given_a_vote()
    {
        VoterHandshake original = _a.Start(null).VoterHandshake, other = _b.Start(null).VoterHandshake;
        VoterHandshake copy = original with { Voter = original.Voter with { Address = "10.0.0.9:11111" } };
        Assert.Equal([other.Voter], VoterSupervisor.Able([original, copy, other]));
    }

    [Fact]
    public async Task Silos_wait_for_the_last_one_that_stopped_and_can_be_renewed_if_it_lost_its_disk()
    {
        await BootstrapAsync();
        Assert.NotNull(await _a.Node.TryWriteAsync("shard", null, "record"u8.ToArray(), Ending));
        await _c.StopAsync();
        Assert.True(await _a.Node.ChangeVotersAsync(_a.Node.Set!, [_a.Node.Self], Ending));
        await _b.StopAsync();
        await _a.StopAsync();
        _a.Start(Folder("empty"));
        _c.Start(Folder("c"));
        RegisterNode waiting = _b.Start(Folder("b"), [_a.Address], attemptTime: TimeSpan.FromSeconds(1));
        Task joining = waiting.JoinAsync(Ending);
        await UntilAsync(() => waiting.Successor is not null || joining.IsCompleted);
        Assert.False(joining.IsCompleted);

        RenewalReport report = await RenewAsync(waiting);
        Assert.Null(report.Obstacle);
        Assert.Equal(VoterStates.Forgot, Assert.Single(report.Keepers!.Keepers).State);
        await joining.WaitAsync(ListeningNode.Timeout, Ending);
        VoterAnswer kept = await waiting.Voter.AskAsync(waiting.Voter.Id, waiting.Set!.Cluster, waiting.Set.Number, new CopyRequest());
        Assert.Contains(Assert.IsType<ContentsAnswer>(kept).Contents, static register => register.Key == "shard");
    }

    private static async Task UntilAsync(Func<bool> condition)
    {
        using CancellationTokenSource deadline = new(ListeningNode.Timeout);
        while (!condition())
            await Task.Delay(10, deadline.Token);
    }

    private static async Task<RenewalReport> RenewAsync(RegisterNode node)
    {
        using ShardServices shards = new();
        await using ServiceProvider services = new ServiceCollection()
            .AddSingleton(shards.Records)
            .AddSingleton<IAuditLog>(new AuditLog(NullLoggerFactory.Instance))
            .BuildServiceProvider();
        using VoterStatus voters = new(node, TimeProvider.System, NullLogger<VoterStatus>.Instance);
        using RecordsRenewal renewal = new(node, voters, services, NullLogger<RecordsRenewal>.Instance);
        byte[] request = JsonSerializer.SerializeToUtf8Bytes(new RenewalRequest("test", Accept: true), RegisterJson.Default.RenewalRequest);
        return JsonSerializer.Deserialize(await renewal.AnswerAsync(request), RegisterJson.Default.RenewalReport)!;
    }

    private string Folder(string silo) => Path.Combine(_home, silo, "records");

    /// <summary>Makes a, b and c the voters.</summary>
    private async Task BootstrapAsync()
    {
        RegisterNode first = _a.Start(Folder("a"));
        await first.JoinAsync(Ending);
        Assert.True(await first.ChangeVotersAsync(first.Set!, [first.Self, _b.Start(Folder("b")).Self, _c.Start(Folder("c")).Self], Ending));
        Assert.True(await first.CompleteAsync(first.Set!, Ending));
    }

    /// <summary>Copies a silo's folder while the silo is stopped, because a running one locks its files.</summary>
    private async Task CopyAsync(ListeningNode silo, string name)
    {
        await silo.StopAsync();
        Directory.CreateDirectory(Folder("copy"));
        foreach (string file in Directory.GetFiles(Folder(name)))
            File.Copy(file, Path.Combine(Folder("copy"), Path.GetFileName(file)));
        silo.Start(Folder(name));
    }
}
