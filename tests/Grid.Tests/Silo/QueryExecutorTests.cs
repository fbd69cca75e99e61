using System.Diagnostics.Metrics;
using System.Text;
using Grid.Commands.Queries;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Node.Primaries;
using Grid.Replication.Time;
using Grid.Silo.Telemetry;
using Grid.Storage;
using Grid.Storage.SecondaryIndexes;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests which shards of a direct query a silo serves, and how it merges their rows.</summary>
public sealed class QueryExecutorTests : IDisposable
{
    private const int Shards = 6;
    private const int LeaseMs = 1000;

    private static readonly Term Points = Member("points"), Luck = Member("luck");

    private readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    private readonly HostRig[] _rigs = [.. Enumerable.Range(0, Shards).Select(static shard => new HostRig(shard, starts: false))];
    private readonly QueryExecutor _executor;
    private long _nowMs;
    private long _offset;

    public QueryExecutorTests()
    {
        LocalShards shards = new();
        OperationMeter meter = new(_services.GetRequiredService<IMeterFactory>());
        _executor = new QueryExecutor(shards, static () => (Shards + 1, KeyspaceRouting.Initial), meter, () => new Instant(_nowMs, _nowMs));
        foreach (HostRig rig in _rigs)
        {
            rig.Copy.FreshUntilMs = LeaseMs;
            shards.Add(rig.Host);
        }
    }

    public void Dispose()
    {
        foreach (HostRig rig in _rigs)
            rig.Dispose();
        _services.Dispose();
    }

    [Fact]
    public void A_shard_is_declined_unless_it_is_here_and_free_and_committed_and_leased()
    {
        for (int id = 0; id < Shards; id++)
            Put(id, points: id);
        _rigs[1].Copy.Applied = _rigs[1].Copy.CommittedSeen + 1;
        _rigs[2].Copy.Observe(epoch: 2, recordVersion: 0);
        SiloQuery query = Request(new Query(Term.True) { Order = [new(Points, false)] }) with { Shards = [0, 1, 2, 3, 4, 5, 6] };
        SiloResult result;
        lock (_rigs[3].Copy.Gate)
            result = _executor.Execute(query, 0);
        Assert.Equal([1, 2, 3, 6], result.Declined);
        Assert.Equal([0, 4, 5], IdsOf(result));
        Assert.DoesNotContain(_rigs, static rig => rig.Copy.Gate.IsHeldByCurrentThread);

        _nowMs = LeaseMs;
        Assert.Equal(query.Shards, _executor.Execute(query, 0).Declined);
    }

    [Fact]
    public void All_shards_are_declined_without_permission_or_with_another_layout_or_after_an_error()
    {
        Put(0, points: 1);
        SiloQuery query = Request(new Query(Term.IsNull(Points)));
        Assert.Empty(Send(query, mayQuery: true).Declined);
        AssertDeclined(Send(query, mayQuery: false));
        AssertDeclined(Send(query with { RoutingVersion = query.RoutingVersion + 1 }, mayQuery: true));
        AssertDeclined(Send(query with { ShardCount = Shards }, mayQuery: true));
        AssertDeclined(Send(query with { Query = [0xFF] }, mayQuery: true));
        KeyspaceOf(3).Set("3"u8, KeyHash.Compute("3"u8), [0xE0], 0, EntryVersion.Pack(1, ++_offset));
        AssertDeclined(Send(query, mayQuery: true));
        Assert.DoesNotContain(_rigs, static rig => rig.Copy.Gate.IsHeldByCurrentThread);

        void AssertDeclined(SiloResult result) => Assert.Equal((Shards, 0), (result.Declined.Count, result.Rows.Count));
    }

    [Fact]
    public void An_empty_query_sums_the_statistics_only_if_every_shard_is_committed()
    {
        for (int id = 0; id < 2000 * Shards; id++)
            Put(id, points: id);
        SiloQuery query = Request(new Query(Term.True)) with { Query = [] };
        Assert.Equal(2000 * Shards, KeyspaceCounts.Read(Assert.Single(Send(query, mayQuery: true).Rows).Body).Entries);
        Assert.Equal(query.Shards, Send(query, mayQuery: false).Declined);

        _rigs[1].Copy.Applied = _rigs[1].Copy.CommittedSeen + 1;
        Assert.Equal(query.Shards, Send(query, mayQuery: true).Declined);
        Assert.DoesNotContain(_rigs, static rig => rig.Copy.Gate.IsHeldByCurrentThread);
    }

    [Fact]
    public void Large_shards_are_served_only_if_an_index_or_a_limit_keeps_the_work_small()
    {
        const int Entries = Shards * (SiloQueryRun.MaxVisits + 1);
        for (int id = 0; id < Entries; id++)
            Put(id, points: id, expiryMs: id == Entries - 2 ? 5 : 0);
        _nowMs = 5;
        Query best = new(Term.True) { Order = [new(Points, true)] }, one = new(Test(TermKind.In, Points, 77));
        Assert.Equal(Shards, _executor.Execute(Request(best, limit: 3), 0).Declined.Count);
        Assert.Equal(Shards, _executor.Execute(Request(one), 0).Declined.Count);
        Assert.Equal(Shards, _executor.Execute(Request(new Query(Term.False), limit: 1), 0).Declined.Count);
        Assert.Empty(_executor.Execute(Request(new Query(Term.True), limit: 3), 0).Declined);

        Index(Points);
        Assert.Equal([Entries - 1, Entries - 3, Entries - 4], IdsOf(_executor.Execute(Request(best, limit: 3), 0)));
        Assert.Equal([77], IdsOf(_executor.Execute(Request(one), 0)));
        Assert.Equal(Shards, _executor.Execute(Request(best), 0).Declined.Count);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    [InlineData(3, true)]
    public void The_rows_are_the_first_unchanged_entries_of_the_served_shards_whatever_happens_between_slices(int seed, bool isIndexed)
    {
        const int Unchanged = 600;
        Random random = new(seed);
        (int Id, int Points, int Luck)[] all = [.. Enumerable.Range(0, Unchanged).Select(id => (id, random.Next(200), random.Next(100)))];
        foreach ((int id, int points, int luck) in all)
            Put(id, points, luck);
        if (isIndexed)
            Index(Points);
        int served = 0;
        for (int round = 0; round < 400; round++)
        {
            (int from, int percent, int sign) = (random.Next(200), round % 2 == 0 ? 100 : random.Next(100), random.Next(2) == 0 ? 1 : -1);
            Term filter = Term.And(Test(TermKind.GreaterOrEqual, Points, from), Test(TermKind.Less, Luck, percent));
            Query query = new(filter) { Order = [new(Points, sign < 0)] };
            List<QueryRow> whole = _executor.Execute(Request(query), 0).Rows;
            int skipped = round % 3 == 0 ? random.Next(whole.Count + 1) : 0, limit = 1 + random.Next(1 << (round % 7));
            SiloQuery request = Request(query, limit) with { After = skipped == 0 ? [] : whole[skipped - 1].Position };
            SiloResult result = SiloQueryRun.Execute(request, new Interruptions(this, () =>
            {
                if (round % 4 == 1 && random.Next(2) == 0)
                    Put(Unchanged + random.Next(60), random.Next(200));
                return round % 5 != 0 || random.Next(8) != 0;
            }), clockMs: 0);

            int[] sorted = [.. whole.Select(IdOf).Where(static id => id < Unchanged)];
            Assert.Equal(
                all.Where(one => one.Points >= from && one.Luck < percent).Select(static one => one.Points).OrderBy(points => sign * points),
                sorted.Select(id => all[id].Points));
            int[] expected = [.. whole.Skip(skipped).Select(IdOf).Where(id => id < Unchanged && !result.Declined.Contains(id % Shards))];
            int[] actual = [.. IdsOf(result).Where(static id => id < Unchanged)];
            Assert.Equal(result.Rows.Count == limit ? expected.Take(actual.Length) : expected, actual);
            Assert.Equal(result.Rows.OrderBy(static row => row.Position, ByteOrder.Instance), result.Rows);
            Assert.InRange(result.Rows.Count, 0, limit);
            served += Shards - result.Declined.Count;
        }

        Assert.InRange(served, 300 * Shards, (400 * Shards) - 1);
    }

    [Fact]
    public void An_equality_finds_its_entries_while_the_filter_of_the_index_is_filled_and_outgrown()
    {
        Random random = new(1);
        Dictionary<int, int> points = [];
        Index(Points);
        for (int round = 0; round < 6000; round++)
        {
            // The shards grow beyond one step of filling, and lookups come in bursts, so that writes also meet half-filled filters.
            int id = random.Next(4000);
            Put(id, points[id] = random.Next(20_000));
            if (round % 300 > 5 && random.Next(20) > 0)
                continue;
            int wanted = points.Values.ElementAt(random.Next(2) == 0 ? random.Next(points.Count) : points.Count - 1);
            SiloResult result = _executor.Execute(Request(new Query(Test(TermKind.In, Points, wanted))), 0);
            Assert.Equal(points.Where(entry => entry.Value == wanted).Select(static entry => entry.Key).Order(), IdsOf(result).Order());
        }

        // The filter sees the value of a key with escapes, and rules out most values that no entry has.
        byte[] key = [0, 1, 0xEE];
        KeyspaceOf(0).Set(key, KeyHash.Compute(key), """{"points":-1}"""u8, 0, EntryVersion.Pack(1, ++_offset));
        SecondaryIndex index = KeyspaceOf(0).Indexes[0];
        Assert.InRange(Enumerable.Range(20_000, 1000).Count(value => index.MayContain(OrderedKey.Of(QueryValue.Of((long)value)))), 0, 100);
        Assert.True(index.MayContain(OrderedKey.Of(QueryValue.Of(-1L))));
    }

    private static Term Member(string name) => Term.Member(new QueryField([new PathStep(name)], FieldType.Number));

    private static Term Test(TermKind kind, Term member, long value) => Term.Test(kind, member, OrderedKey.Of(QueryValue.Of(value)));

    private static int IdOf(QueryRow row) => int.Parse(row.Key, provider: null);

    private static int[] IdsOf(SiloResult result) => [.. result.Rows.Select(IdOf)];

    private static SiloQuery Request(Query query, int? limit = null) => new("k", query.Encode(), [], limit, [.. Enumerable.Range(0, Shards)])
    {
        RoutingVersion = KeyspaceRouting.InitialVersion,
        ShardCount = Shards + 1,
    };

    private SiloResult Send(SiloQuery query, bool mayQuery)
    {
        PooledBuffer reply = _executor.Execute(QueryParts.Encode(query.Write), keyspace => mayQuery && keyspace.SequenceEqual("k"u8), 0);
        return SiloResult.Read(reply.Span);
    }

    private Keyspace KeyspaceOf(int id) => _rigs[id % Shards].Copy.Store.GetOrCreate(0, "k");

    private void Put(int id, int points, int luck = 0, long expiryMs = 0)
    {
        (byte[] key, byte[] value) = (Encoding.UTF8.GetBytes($"{id}"), Encoding.UTF8.GetBytes($$"""{"points":{{points}},"luck":{{luck}}}"""));
        KeyspaceOf(id).Set(key, KeyHash.Compute(key), value, expiryMs, EntryVersion.Pack(1, ++_offset));
    }

    private void Index(Term column)
    {
        for (int shard = 0; shard < Shards; shard++)
        {
            KeyspaceOf(shard).SetIndexes([new IndexDefinition([column])]);
            while (KeyspaceOf(shard).BuildIndexes(1000))
                continue;
        }
    }

    /// <summary>Calls a function before each slice, which can change entries and returns whether the shard is available.</summary>
    private sealed class Interruptions(QueryExecutorTests test, Func<bool> interrupt) : IQueriedShards
    {
        public ShardStore? TryEnter(int shard) => interrupt() ? test._rigs[shard].Copy.Store : null;

        public void Exit()
        {
        }
    }
}
