using Grid.Client.Contracts.Operator;
using Grid.Replication.Records;
using Grid.Silo;
using Grid.Silo.Events;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Grid.Silo.Services;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>
/// Tests a store that loses records or does not respond. Only the current primary writes its record back, and all waits are bounded.
/// </summary>
public sealed class LostRecordTests
{
    private static readonly CopyName Primary = new("a", Guid.NewGuid());
    private static readonly ShardRecord Known = ShardRecord.Fresh(3, Guid.NewGuid(), Guid.NewGuid()).WithPrimary(Primary, 4, [new CopyName("b", Guid.NewGuid())], Guid.NewGuid());

    private readonly LosingStorage _storage = new();
    private readonly PresentPrimary _witness = new();
    private readonly EventRing _events = new("127.0.0.1:11111@1", new FakeTimeProvider());

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_current_primary_restores_a_missing_record()
    {
        ShardRecordStore store = Store();
        Assert.Equal(default, await store.KeepAsync(Known));
        Assert.Null(await store.ReadAsync(3));

        _witness.PrimaryEpoch = Known.Epoch;
        StoredRecord? back = (await store.KeepAsync(Known)).WrittenBack;
        Assert.Equal(back?.ETag, (await store.ReadAsync(3))!.ETag);
        Assert.Equal(Known.ToString(), (await store.ReadAsync(3))!.Record.ToString());
        Assert.Equal(default, await store.KeepAsync(Known));
        Assert.Contains(_events.Get(new EventQuery()), static one => one is { Severity: EventSeverity.Error, Shard: 3 } && one.Text.Contains("has lost the shard record", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_record_of_a_second_cluster_or_an_older_state_of_the_store_is_replaced_and_a_newer_one_is_not()
    {
        ShardRecordStore store = Store();
        _witness.PrimaryEpoch = Known.Epoch;
        ShardRecord second = ShardRecord.Fresh(3, Guid.NewGuid(), Guid.NewGuid());
        CopyName other = new("c", Guid.NewGuid());
        foreach (ShardRecord older in (ShardRecord[])[second, second.WithFirstPrimary(other, Known.Epoch, second.Lineage, Guid.NewGuid()), Known with { Version = Known.Version - 1, Epoch = 3 }])
        {
            _storage.Value = ShardRecordState.From(older);
            Assert.NotNull((await store.KeepAsync(Known)).WrittenBack);
            Assert.Equal(Known.Nonce, (await store.ReadAsync(3))!.Record.Nonce);
        }

        foreach (ShardRecord newer in (ShardRecord[])[Known.WithInSync([Primary], Guid.NewGuid()), Known.WithPrimary(Primary, 5, [], Guid.NewGuid()), Known with { Lineage = Guid.NewGuid(), Epoch = 2 }])
        {
            _storage.Value = ShardRecordState.From(newer);
            Assert.Equal(default, await store.KeepAsync(Known));
            Assert.Equal(newer.ToString(), (await store.ReadAsync(3))!.Record.ToString());
        }

        ShardRecord written = second.WithPrimary(other, Known.Epoch, [], Guid.NewGuid());
        _storage.Value = ShardRecordState.From(written);
        KeptRecord kept = await store.KeepAsync(Known);
        Assert.Null(kept.WrittenBack);
        Assert.Equal(written.Nonce, kept.Deposes?.Nonce);
    }

    [Fact]
    public async Task A_change_of_the_in_sync_set_continues_although_the_store_has_lost_the_record()
    {
        ShardRecordStore store = Store();
        _witness.PrimaryEpoch = Known.Epoch;
        ShardRecord next = Known.WithInSync([Primary], Guid.NewGuid());
        Assert.True((await store.WriteAsync(next, "lost", Ending)).Written);
        Assert.Equal(next.Nonce, (await store.ReadAsync(3))!.Record.Nonce);
    }

    [Fact]
    public async Task A_shard_whose_record_is_lost_is_not_taken_over()
    {
        GridRecordMissingException missing = await Assert.ThrowsAsync<GridRecordMissingException>(() => Store().WriteAsync(Known.WithPrimary(Primary, 5, [], Guid.NewGuid()), "lost", Ending));
        Assert.Equal(3, missing.Shard);
        Assert.Null(_storage.Value);
    }

    [Fact]
    public async Task A_silent_store_times_out_and_the_next_attempt_settles_the_write()
    {
        ShardRecordStore store = Store(TimeSpan.FromMilliseconds(20));
        _storage.Hangs = 1;
        await Assert.ThrowsAsync<TimeoutException>(() => store.ReadAsync(3));
        Assert.True(await store.CreateAsync(Known));
        _storage.Hangs = 1;
        ShardRecord next = Known.WithInSync([Primary], Guid.NewGuid());
        Assert.True((await store.WriteAsync(next, _storage.Tag, Ending)).Written);
        Assert.Equal(next.Nonce, (await Store().ReadAsync(3))!.Record.Nonce);
    }

    private ShardRecordStore Store(TimeSpan? attempt = null)
    {
        GridOptions options = new();
        ServiceProvider services = new ServiceCollection().AddKeyedSingleton<IGrainStorage>(options.RecordStorage, _storage).AddSingleton<IRecordWitness>(_witness).BuildServiceProvider();
        return new ShardRecordStore(services, Options.Create(options), new FailureReporter(_events, new FakeTimeProvider()), NullLogger<ShardRecordStore>.Instance, TimeProvider.System) { AttemptTimeMax = attempt ?? TimeSpan.FromSeconds(5) };
    }
}
