using System.ComponentModel;
using System.Diagnostics.Metrics;
using Grid.Client;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Client.Near;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Client.Serialization;
using Grid.Client.Telemetry;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Testing;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Xunit;

namespace Grid.Tests.Client.Near;

/// <summary>Tests local reads of an external client against a real primary.</summary>
public sealed class NearCacheTests : IAsyncDisposable
{
    private static readonly TimeSpan Staleness = TimeSpan.FromHours(1);
    private static readonly KeyspaceOptions Local = new() { ReadMode = ReadMode.Local, MaxStaleness = Staleness };

    /// <summary>Completes short delays but never times out, because these tests may be starved of CPU time.</summary>
    private readonly AdjustedTime _time = new(TimeProvider.System)
    {
        MapDelay = static delay => delay <= TimeSpan.FromSeconds(2) ? delay : Timeout.InfiniteTimeSpan,
    };

    private readonly ServiceProvider _services = new ServiceCollection().AddMetrics().AddSerializer().BuildServiceProvider();
    private readonly Primary _primary = new();
    private readonly OperationDispatcher _dispatcher;
    private readonly GridClient _client;
    private readonly IKeyspace<string, string> _keyspace;

    public NearCacheTests()
    {
        _dispatcher = new OperationDispatcher(
            new GridClientOptions { Timeout = TimeSpan.FromDays(1) }, new ShardRouter(_primary), _primary, _time, ThreadPoolWorkQueue.Instance,
            new Random(1), meter: new ClientMeter(_services.GetRequiredService<IMeterFactory>()));
        _client = new GridClient(_dispatcher, new OrleansGridSerializer(_services.GetRequiredService<Serializer>))
        {
            NearCache = new NearCache(_dispatcher),
        };
        _keyspace = _client.GetKeyspace<string, string>("ks", Local);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private long Entries => _client.NearCache!.Store.Usage.Entries;

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        await _services.DisposeAsync();
    }

    [Fact]
    public async Task Every_kind_of_read_hits_and_returns_what_the_primary_would()
    {
        await _keyspace.SetAsync("k", "v", SetOptions.ExpireAfter(TimeSpan.FromDays(1)), cancellationToken: Token);
        GridEntry<string> expected = await _keyspace.GetEntryAsync("k", new CallOptions { ReadMode = ReadMode.Linearizable }, Token);
        Assert.True(await UntilHitAsync(() => _keyspace.ExistsAsync("k")));
        GridValue<string>[] both = await UntilHitAsync(() => _keyspace.GetManyAsync(["k", "missing é"]));
        Assert.Equal([new(true, "v"), default], both);

        int reads = _primary.Batches;
        Assert.Equal(expected, await _keyspace.GetEntryAsync("k", cancellationToken: Token));
        Assert.Equal(expected.ExpiresAt, (await _keyspace.GetExpiryAsync("k", cancellationToken: Token)).ExpiresAt);
        Assert.Equal("v"u8.ToArray(), await _keyspace.Bytes.GetAsync("k"u8, cancellationToken: Token));
        Assert.Equal(("v", null), (await GetAsync("k"), await GetAsync("missing é")));
        await Assert.ThrowsAsync<GridSerializationException>(
            async () => await _client.GetKeyspace<string, long>("ks", Local).GetAsync("k", cancellationToken: Token));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await _keyspace.GetAsync("k", cancellationToken: new(true)));
        Assert.Equal(reads, _primary.Batches);

        Assert.False((await _client.GetKeyspace<string, string>("another", Local).GetAsync("k", cancellationToken: Token)).Found);
        await _client.DisposeAsync();
        await Assert.ThrowsAsync<ObjectDisposedException>(() => GetAsync("k"));
    }

    [Fact]
    public async Task A_change_by_another_client_arrives_long_before_the_limit()
    {
        await CacheAsync("k");
        _primary.Do(Op.Set("k", "new"));
        await UntilAsync(async () => await GetAsync("k") == "new");
    }

    [Fact]
    public async Task Reads_follow_the_writes_of_their_client_without_any_poll()
    {
        await CacheAsync("k");
        _primary.LosesPolls = true;
        await ExpectAfterAsync("1", () => _keyspace.SetAsync("k", "1").AsTask());
        await ExpectAfterAsync("2", () => _keyspace.IncrementAsync("k", 1).AsTask());
        await ExpectAfterAsync(null, () => _keyspace.DeleteManyAsync(["other", "k"]).AsTask());
        await ExpectAfterAsync("3", () => _keyspace.SetManyAsync([new("other", "0"), new("k", "3")]).AsTask());
        await ExpectAfterAsync(null, () => _keyspace.ClearAsync().AsTask());
        await ExpectAfterAsync("4", () =>
        {
            GridBatch batch = new();
            batch.Set(_client.GetKeyspace<string, string>("another"), "first", "0");
            batch.Set(_client.GetKeyspace<string, string>("ks"), "k", "4");
            return batch.ExecuteAsync().AsTask();
        });

        async Task ExpectAfterAsync(string? expected, Func<Task> startWrite)
        {
            await CacheAsync("k");
            Task write = startWrite();
            Assert.Equal(expected, await GetAsync("k"));
            await write;
        }
    }

    [Fact]
    public async Task The_holder_of_a_lock_sees_the_writes_that_preceded_it()
    {
        await CacheAsync("k");
        _primary.LosesPolls = true;
        _primary.Do(Op.Set("k", "new"));
        Assert.Null(await GetAsync("k"));
        await using (await _client.GetLock("lock", TimeSpan.FromHours(1)).AcquireAsync(Token))
        {
            Assert.Equal("new", await GetAsync("k"));
            Assert.Equal("new"u8.ToArray(), await _keyspace.Bytes.GetAsync("k"u8, cancellationToken: Token));
            Assert.Equal([new(true, "new")], await _keyspace.GetManyAsync(["k"], cancellationToken: Token));

            // A lock that is older than the staleness of a read does not keep that read from the cache.
            _primary.LosesPolls = false;
            _time.Skip(TimeSpan.FromMinutes(2));
            CallOptions fresher = new() { MaxStaleness = TimeSpan.FromMinutes(1) };
            Assert.Equal("new", (await UntilHitAsync(() => _keyspace.GetAsync("k", fresher))).Value);
        }

        Assert.Equal("new", await CacheAsync("k"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Without_a_proof_reads_go_to_the_primary_until_it_is_renewed(bool wasSuspended)
    {
        await CacheAsync("k");
        _primary.LosesPolls = true;
        _primary.Do(Op.Set("k", "new"));
        Assert.Null(await GetAsync("k"));
        _time.WallOffset += wasSuspended ? Staleness + TimeSpan.FromMinutes(1) : TimeSpan.Zero;
        _time.Skip(wasSuspended ? TimeSpan.FromMilliseconds(2) : Staleness);
        Assert.Equal("new", await GetAsync("k"));
        _primary.LosesPolls = false;
        Assert.Equal("new", await CacheAsync("k"));
    }

    /// <summary>The poll neither fails nor returns, as when the silo dies without closing its connections.</summary>
    [Fact]
    public async Task A_silent_primary_does_not_extend_the_staleness()
    {
        await CacheAsync("k");
        TaskCompletionSource end = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _primary.PollsHeldUntil = end.Task;
        _primary.Do(Op.Set("k", "new"));
        Assert.Null(await GetAsync("k"));
        _time.Skip(Staleness);
        Assert.Equal("new", await GetAsync("k"));
        _primary.Do(Op.Set("k", "newer"));
        Assert.Equal("newer", await GetAsync("k"));
        end.SetResult();
    }

    [Fact]
    public async Task A_stricter_read_renews_the_proof_of_an_idle_shard()
    {
        await CacheAsync("k");
        await UntilAsync(() => Task.FromResult(_primary.IsPolled));
        _time.Skip(TimeSpan.FromMinutes(2));
        await UntilHitAsync(() => _keyspace.GetAsync("k", new CallOptions { MaxStaleness = TimeSpan.FromMinutes(1) }));
    }

    [Theory]
    [InlineData(Decline.NoProof)]
    [InlineData(Decline.Permission)]
    public async Task A_primary_that_declines_empties_the_cache_and_is_asked_again_later(Decline decline)
    {
        await CacheAsync("k");
        _primary.Declines = decline;
        await UntilAsync(() =>
        {
            _primary.Do(Op.Set("other"));
            return Task.FromResult(Entries == 0);
        });
        for (int i = 0; i < 3; i++)
        {
            _primary.Do(Op.Set("k", $"{i}"));
            Assert.Equal($"{i}", await GetAsync("k"));
        }

        _primary.Declines = Decline.None;
        _time.Skip(TimeSpan.FromMilliseconds(NearCache.DeclinedPauseMs));
        Assert.Equal("2", await CacheAsync("k"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_routing_or_disuse_ends_the_subscription(bool isRerouted)
    {
        await CacheAsync("k");
        _primary.RoutingVersion += isRerouted ? 1 : 0;
        await _dispatcher.Rerouting.RefreshAsync(Token);
        _time.Skip(TimeSpan.FromMilliseconds(isRerouted ? 0 : NearShard.UnusedMs + 1));
        await UntilAsync(() =>
        {
            _primary.Do(Op.Set("other"));
            return Task.FromResult(Entries == 0);
        });
        await CacheAsync("k");
    }

    [Fact]
    public async Task Only_immutable_values_are_shared_and_their_hits_allocate_nothing()
    {
        Assert.True(await SharesAsync("text"));
        Assert.True(await SharesAsync(new Immutable(1)));
        Assert.False(await SharesAsync(new Mutable(1)));
        Assert.False(await SharesAsync(new byte[1]));

        await UntilHitAsync(() => _keyspace.GetAsync("String"));
        bool areHits = true;
        long allocated = Allocations.Least(() => areHits &= IsHit(_keyspace.GetAsync("String", cancellationToken: default)));
        Assert.Equal((true, 0L), (areHits, allocated));

        static bool IsHit<T>(ValueTask<T> read) => read.IsCompletedSuccessfully;

        async Task<bool> SharesAsync<T>(T value)
        {
            (IKeyspace<string, T> typed, string key) = (_client.GetKeyspace<string, T>("ks", Local), typeof(T).Name);
            await typed.SetAsync(key, value, cancellationToken: Token);

            // The feed also reports the write, which must not remove the entry between the two reads.
            await CacheAsync("marker");
            _primary.Do(Op.Set("marker", key));
            await UntilAsync(async () => await GetAsync("marker") == key);
            return ReferenceEquals((await UntilHitAsync(() => typed.GetAsync(key))).Value, (await UntilHitAsync(() => typed.GetAsync(key))).Value);
        }
    }

    [Fact]
    public async Task Metrics_report_the_outcomes_and_the_size()
    {
        Dictionary<string, long> values = [];
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == _services.GetRequiredService<IMeterFactory>() && instrument.IsObservable)
                listener.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>(
            (instrument, value, tags, _) => values[$"{instrument.Name} {(tags.IsEmpty ? "" : tags[0].Value)}"] = value);
        await CacheAsync("k");
        listener.Start();
        await GetAsync("k");
        await GetAsync("other");
        await _keyspace.GetAsync("k", new CallOptions { MaxStaleness = TimeSpan.FromMilliseconds(NearCache.MinStalenessMs - 1) }, Token);
        await _keyspace.DeleteAsync("other", cancellationToken: Token);
        listener.RecordObservableInstruments();
        string[] names = ["reads hit", "reads miss", "reads stale", "reads bypassed", "removals invalidated", "entries ", "size "];
        Assert.Equal([1, 1, 0, 1, 1, 1, NearEntry.OverheadBytes + 1], names.Select(name => values[$"grid.client.cache.{name}"]));
    }

    private static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using CancellationTokenSource limit = new(TimeSpan.FromSeconds(60));
        while (!await condition())
            await Task.Delay(1, limit.Token);
    }

    /// <summary>Repeats a read until it needs no request.</summary>
    private async Task<T> UntilHitAsync<T>(Func<ValueTask<T>> read)
    {
        T result = default!;
        await UntilAsync(async () =>
        {
            int batches = _primary.Batches;
            result = await read();
            return _primary.Batches == batches;
        });
        return result;
    }

    private async Task<string?> CacheAsync(string key) => (await UntilHitAsync(() => _keyspace.GetAsync(key))).Value;

    private async Task<string?> GetAsync(string key) => (await _keyspace.GetAsync(key, cancellationToken: Token)).Value;

    public enum Decline
    {
        None,
        NoProof,
        Permission,
    }

    [ImmutableObject(true)]
    public sealed record Immutable(int Number);

    public sealed record Mutable(int Number);

    /// <summary>The transport to the only shard.</summary>
    private sealed class Primary : IShardTransport, IClusterInfoSource
    {
        private readonly PrimaryRig _rig = new(new PrimaryOptions { Replicas = 0 });
        private int _batches;

        /// <summary>The number of requests other than polls.</summary>
        public int Batches => Volatile.Read(ref _batches);

        public bool LosesPolls { get; set; }

        public Task PollsHeldUntil { get; set; } = Task.CompletedTask;

        public Decline Declines { get; set; }

        public long RoutingVersion { get; set; } = KeyspaceRouting.InitialVersion;

        public bool IsPolled
        {
            get
            {
                lock (_rig)
                    return _rig.Core.WatchersWaiting > 0;
            }
        }

        public ValueTask<ClusterInfo> GetAsync() => new(new ClusterInfo(1, 65536, 1 << 26, "test")
        {
            SingleShardKeyspaces = [],
            RoutingVersion = RoutingVersion,
        });

        public void Do(Op operation)
        {
            lock (_rig)
                _rig.Do(operation);
        }

        public async ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
        {
            bool isPoll = RequestHeader.Read(request.Span, out int operations).Number == 0;
            if (isPoll)
                Alter(request, operations);
            else
                Interlocked.Increment(ref _batches);
            Ticket ticket = new() { Bytes = new(TaskCreationOptions.RunContinuationsAsynchronously) };
            lock (_rig)
                _rig.Core.Execute(ticket, request, _rig.Now);
            byte[] reply = await ticket.Bytes.Task;
            if (isPoll)
                await PollsHeldUntil;
            if (isPoll && LosesPolls)
                throw new TimeoutException("The reply is lost.");
            PooledBuffer received = PooledBuffer.RentReceived(reply.Length);
            reply.CopyTo(received.WritableSpan);
            return received;
        }

        private void Alter(PooledBuffer request, int operations)
        {
            OperationReader reader = new(request.Span, operations);
            reader.TryRead(out Operation poll);
            if (Declines == Decline.Permission)
                reader.Refuse(request.WritableSpan);

            // Without its flags, which follow the name of the keyspace and the kind, the poll gets no proof.
            if (Declines == Decline.NoProof)
                request.WritableSpan[request.Span.IndexOf([.. poll.Keyspace, (byte)OperationKind.Changes]) + poll.Keyspace.Length + 1] = 0;
        }
    }
}
