using Grid.Client.Contracts.Operator;
using Grid.Server;
using Grid.Server.Backups;
using Grid.Server.Transfer;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Tests backups and exports of keyspaces that are being rewritten.</summary>
public sealed class CaptureGuardTests
{
    private static readonly FollowStatus Complete = new() { Name = "link", Keyspaces = ["orders"], IsReadable = true, SyncNumber = 1 };

    private RewriteState _state = new([Complete], Conversions: 3);

    [Fact]
    public async Task An_incomplete_keyspace_is_saved_only_on_request()
    {
        _state = _state with { Links = [Complete with { IsReadable = false }] };
        Assert.Contains("keyspace orders may be incomplete", (await Assert.ThrowsAsync<CommandException>(NewGuard().BeginAsync)).Message);
        await NewGuard(allowsIncomplete: true).BeginAsync();
        await new CaptureGuard(() => Task.FromResult(_state), ["carts"], allowsIncomplete: false, static _ => { }).BeginAsync();
    }

    [Fact]
    public async Task A_backup_is_discarded_if_a_sync_may_have_run_during_it()
    {
        SimFolder folder = new(new SimRandom(1));
        using MemoryCluster cluster = new(shards: 2);
        CaptureGuard guard = NewGuard();
        BackupSettings settings = new() { Cluster = "test", ConfirmAsync = guard.ConfirmAsync };
        await guard.BeginAsync();
        FollowStatus[][] changes = [[Complete with { SyncNumber = 2 }], [], [Complete, Complete with { Name = "new" }]];
        foreach (FollowStatus[] links in changes)
        {
            _state = _state with { Links = links };
            await Assert.ThrowsAsync<CommandException>(() => cluster.BackUpAsync(folder, settings: settings));
        }

        // A link that has only lost its connection is as complete as before.
        _state = _state with { Links = [Complete with { State = FollowState.Failed, Error = "The source is down." }] };
        Assert.Equal([1], (await cluster.BackUpAsync(folder, settings: settings)).Kept);
    }

    [Fact]
    public async Task A_conversion_in_progress_is_named()
    {
        _state = _state with { Conversions = 4, MovingKeyspace = "jobs" };
        CommandException failure = await Assert.ThrowsAsync<CommandException>(NewGuard(allowsIncomplete: true).BeginAsync);
        Assert.Contains("'jobs'", failure.Message, StringComparison.Ordinal);
    }

    /// <summary>Without a cut, a backup misses an entry that moves from a shard that is read later to one that was read.</summary>
    [Fact]
    public async Task Only_a_conversion_since_the_start_fails_the_confirmation()
    {
        CaptureGuard guard = NewGuard();
        await guard.BeginAsync();
        await guard.ConfirmAsync();
        _state = _state with { Conversions = 4 };
        await Assert.ThrowsAsync<CommandException>(guard.ConfirmAsync);
    }

    private CaptureGuard NewGuard(bool allowsIncomplete = false) =>
        new(() => Task.FromResult(_state), [], allowsIncomplete, static _ => { });
}
