using Grid.Client;
using Grid.Formats.Operations;
using Grid.Silo;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the protocol that moves a keyspace into or out of a single shard.</summary>
public sealed class RoutingChangesTests : IRoutingParticipants, IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("grid-routing-").FullName;
    private readonly LosingStorage _storage = new();
    private readonly Dictionary<string, long> _entries = [];
    private readonly ClusterKeyspaces _keyspaces;
    private readonly GridSettings _settings;
    private readonly RoutingChanges _changes;
    private Func<Task<string[]>> _reload = static () => Task.FromResult<string[]>([]);
    private Func<Task> _afterCount = static () => Task.CompletedTask;

    public RoutingChangesTests()
    {
        (_keyspaces, _settings) = Start();
        _changes = new RoutingChanges(_keyspaces, this, TimeProvider.System);
    }

    private KeyspaceRouting Routing => _settings.Current.Routing;

    public void Dispose()
    {
        _keyspaces.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task A_single_shard_keyspace_has_a_fixed_shard_that_enforces_its_limit_alone()
    {
        await _keyspaces.ChangeAsync("a", new KeyspaceSettings { EntriesMax = 640 });
        Assert.Null(await _changes.SetAsync(["a"], isSingleShard: true));
        await _keyspaces.ChangeAsync("a", new KeyspaceSettings { EntriesMax = 6400 });
        Assert.Equal((31, true), (Routing.HomeOf("a"), _settings.Current.ToPrimaryOptions().Keyspaces["a"].IsSingleShard));

        long before = Routing.Version;
        Assert.Null(await _changes.SetAsync(["a"], isSingleShard: false));
        Assert.Equal((false, true), (Routing.IsSingleShard("a"), Routing.HasChangedSince(before, "a")));
        Assert.False(_settings.Current.ToPrimaryOptions().Keyspaces["a"].IsSingleShard);
    }

    [Fact]
    public async Task Nothing_is_written_for_a_keyspace_with_entries()
    {
        _entries["a"] = 3;
        Assert.Contains("has 3 entries", (await _changes.SetAsync(["a"], isSingleShard: true))!.Reason);
        Assert.Null(_storage.Value);
    }

    [Fact]
    public async Task A_write_that_a_silo_accepts_before_it_freezes_cancels_the_change_of_that_keyspace()
    {
        _reload = () =>
        {
            Assert.True(Routing.IsFrozen("a"));
            _entries["a"] = 1;
            return Task.FromResult<string[]>([]);
        };
        Assert.Contains("'a' has 1 entries", (await _changes.SetAsync(["a", "b"], isSingleShard: true))!.Reason);
        Assert.Equal((false, false, true), (Routing.IsFrozen("a"), Routing.IsSingleShard("a"), Routing.IsSingleShard("b")));

        // Operations that were rejected during the freeze must not be overtaken now.
        Assert.True(Routing.HasChangedSince(KeyspaceRouting.InitialVersion, "a"));
    }

    [Fact]
    public async Task A_silo_that_does_not_confirm_the_freeze_cancels_the_change()
    {
        _reload = static () => Task.FromResult<string[]>(["silent:1"]);
        Assert.True(await _changes.SetAsync(["a"], isSingleShard: true) is { IsTransient: true } refusal && refusal.Reason.Contains("silent:1"));
        Assert.Equal((false, false), (Routing.IsFrozen("a"), Routing.IsSingleShard("a")));
    }

    [Fact]
    public async Task A_change_that_another_silo_canceled_does_not_rely_on_its_earlier_count()
    {
        string changeId = "";
        _reload = () =>
        {
            changeId = _keyspaces.State.Routing!.ChangeId;
            return Task.FromResult<string[]>([]);
        };
        _afterCount = async () =>
        {
            await _changes.CancelAsync(changeId);
            if (changeId.Length > 0)
                _entries["a"] = 1;
        };
        Assert.Contains("has 1 entries", (await _changes.SetAsync(["a"], isSingleShard: true))!.Reason);
        Assert.False(Routing.IsSingleShard("a"));
    }

    [Fact]
    public async Task The_routing_survives_the_loss_of_the_store_while_no_silo_runs()
    {
        Assert.Null(await _changes.SetAsync(["a"], isSingleShard: true));
        _storage.Value = null;
        (ClusterKeyspaces restarted, GridSettings settings) = Start();
        using (restarted)
            await restarted.InspectAsync();
        Assert.Equal((Routing.Version, true), (settings.Current.Routing.Version, settings.Current.Routing.IsSingleShard("a")));
        Assert.NotNull(((KeyspacesState)_storage.Value!).Routing);
    }

    [Fact]
    public async Task The_first_format_of_the_saved_routing_is_read()
    {
        await File.WriteAllTextAsync(
            Path.Combine(_folder, "routing.json"),
            """{"Version":9,"Floor":7,"SingleShard":{"a":9},"ByKey":{"b":8},"Frozen":[],"ChangeId":""}""",
            TestContext.Current.CancellationToken);
        KeyspaceRouting routing = new RoutingCopy(_folder).Read()!.ToRouting(64);
        Assert.Equal((9, 7, true, true), (routing.Version, routing.Floor, routing.IsSingleShard("a"), routing.HasChangedSince(7, "b")));
    }

    Task<string[]> IRoutingParticipants.ReloadEverywhereAsync() => _reload();

    async Task<long> IRoutingParticipants.CountAsync(string keyspace)
    {
        long entries = _entries.GetValueOrDefault(keyspace);
        await _afterCount();
        return entries;
    }

    private (ClusterKeyspaces Keyspaces, GridSettings Settings) Start()
    {
        IOptions<GridOptions> options = Options.Create(new GridOptions { ShardCount = 64, DataDirectory = _folder });
        ServiceProvider services = new ServiceCollection().AddKeyedSingleton<IGrainStorage>(options.Value.RecordStorage, _storage).BuildServiceProvider();
        GridSettings settings = new(options);
        SiloMembership membership = new(new FakeMembership(), new FakeSilo());
        return (new ClusterKeyspaces(services, settings, membership, null!, options, TimeProvider.System, NullLogger<ClusterKeyspaces>.Instance), settings);
    }
}
