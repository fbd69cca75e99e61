using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>Tests that a tick visits only the keyspaces that have something to do.</summary>
public sealed class IdleUpkeepTests : IDisposable, IExpiredSink
{
    private static readonly byte[] Key = [1];
    private static readonly ulong Hash = KeyHash.Compute(Key);

    private readonly ShardStore _store = new(new PagePool());
    private readonly List<int> _expired = [];
    private ulong _version;

    public void Dispose() => _store.Dispose();

    [Fact]
    public void A_tick_visits_only_the_keyspaces_that_have_changed_or_are_due()
    {
        for (int id = 0; id < 500; id++)
            Set(id, expiryMs: id % 2 == 0 ? 0 : 1000 + id);
        Tick(nowMs: 1);

        Assert.Equal(0, Tick(nowMs: 1000));
        Set(40, expiryMs: 0);
        Assert.Equal(1, Tick(nowMs: 1000));
        Assert.Empty(_expired);
        Assert.Equal(1, Tick(nowMs: 1001));
        Assert.Equal([1], _expired);
        _store.Find(1)!.Delete(Key, Hash, ++_version);
        Assert.Equal(2, Tick(nowMs: 1002));
        Assert.Equal(0, Tick(nowMs: 1002));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Each_tick_reports_exactly_the_expired_entries_and_the_size_of_the_data(int seed)
    {
        Random random = new(seed);
        SortedDictionary<int, long> expiries = [];
        for (long nowMs = 1; nowMs < 3000; nowMs++)
        {
            int id = random.Next(60);
            long expiryMs = random.Next(4) == 0 ? 0 : nowMs + random.Next(200);
            expiries.Remove(id);
            switch (random.Next(6))
            {
                case 0:
                    _store.Find(id)?.Clear(++_version);
                    break;
                case 1:
                    _store.Find(id)?.Delete(Key, Hash, ++_version);
                    _store.Remove(id);
                    break;
                case 2 when _store.Find(id) is { Entries: 1 } keyspace:
                    keyspace.SetExpiry(Key, Hash, expiries[id] = expiryMs, ++_version);
                    break;
                default:
                    Set(id, expiries[id] = expiryMs);
                    break;
            }

            Assert.Equal(2 * expiries.Count, _store.DataBytes);
            if (random.Next(3) != 0)
                continue;
            Tick(nowMs);
            Assert.Equal(expiries.Where(pair => pair.Value != 0 && pair.Value <= nowMs).Select(static pair => pair.Key), _expired.Order());
        }
    }

    bool IExpiredSink.OnExpired(Keyspace keyspace, ReadOnlySpan<byte> key, ulong version)
    {
        _expired.Add(keyspace.Id);
        return true;
    }

    private void Set(int id, long expiryMs) => _store.GetOrCreate(id, $"keyspace{id}").Set(Key, Hash, [2], expiryMs, ++_version);

    /// <returns>The number of visits to keyspaces.</returns>
    private long Tick(long nowMs)
    {
        long before = _store.UpkeepVisits;
        _expired.Clear();
        Assert.True(_store.FindExpired(nowMs, int.MaxValue, this));
        _store.Maintain(256);
        return _store.UpkeepVisits - before;
    }
}
