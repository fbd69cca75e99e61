using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Commands.Backups;
using Grid.Server.Commands.Following;
using Grid.Tests.Simulation;
using Xunit;

namespace Grid.Tests.Commands.Backups;

/// <summary>Tests backups and exports of keyspaces that follow another system.</summary>
public sealed class SyncGuardTests
{
    private static readonly FollowStatus Complete = new() { Name = "link", Keyspaces = ["orders"], IsReadable = true, SyncNumber = 1 };

    private FollowStatus[] _links = [Complete];

    [Fact]
    public async Task An_incomplete_keyspace_is_saved_only_on_request()
    {
        _links = [Complete with { IsReadable = false }];
        Assert.Contains("keyspace orders may be incomplete", (await Assert.ThrowsAsync<CommandException>(NewGuard().BeginAsync)).Message);
        await NewGuard(allowsIncomplete: true).BeginAsync();
        await new SyncGuard(() => Task.FromResult(_links), ["carts"], allowsIncomplete: false).BeginAsync();
    }

    [Fact]
    public async Task A_backup_is_discarded_if_a_sync_may_have_run_during_it()
    {
        SimFolder folder = new(new SimRandom(1));
        using MemoryCluster cluster = new(shards: 2);
        SyncGuard guard = NewGuard();
        BackupSettings settings = new() { Cluster = "test", ConfirmAsync = guard.ConfirmAsync };
        await guard.BeginAsync();
        FollowStatus[][] changes = [[Complete with { SyncNumber = 2 }], [], [Complete, Complete with { Name = "new" }]];
        foreach (FollowStatus[] links in changes)
        {
            _links = links;
            await Assert.ThrowsAsync<CommandException>(() => cluster.BackUpAsync(folder, settings: settings));
        }

        // A link that has only lost its connection is as complete as before.
        _links = [Complete with { State = FollowState.Failed, Error = "The source is down." }];
        Assert.Equal([1], (await cluster.BackUpAsync(folder, settings: settings)).Kept);
    }

    private SyncGuard NewGuard(bool allowsIncomplete = false) => new(() => Task.FromResult(_links), [], allowsIncomplete);
}
