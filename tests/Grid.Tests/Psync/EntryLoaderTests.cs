using System.Text;
using Grid.Client;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Following.Psync;
using Grid.Formats.Collections;
using Grid.Formats.Operations;
using Grid.Tests.Following;
using Xunit;

namespace Grid.Tests.Psync;

/// <summary>Loads snapshots into real primaries.</summary>
public sealed class EntryLoaderTests : IDisposable
{
    private const long Later = 1_800_000_000_000;

    /// <summary>Enough strings for several batches on each shard.</summary>
    private const int Count = 3000;

    private readonly LinkRig _rig = new();
    private readonly EntryLoader _loader;

    public EntryLoaderTests() => _loader = new EntryLoader(_rig.Target, new SourceSettings(_rig.Target.Link), "stream");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _rig.Dispose();

    [Fact]
    public async Task Strings_of_all_sizes_arrive_between_collections_with_their_wall_clock_expiries()
    {
        _rig.Shards[0].WallAheadMs = 5000;
        await _rig.Target.ResetAsync(Token);
        await LoadAsync(0, Count / 2);
        _loader.OnCollection("0list"u8, EntryType.List, expiryUnixMs: null);
        _loader.OnItem(new Item([], "element"u8), expiryUnixMs: 0);
        _loader.OnCollectionEnd(oversizedBytes: 0);
        _loader.OnString("0expired"u8, "hidden"u8, expiryUnixMs: 0);
        await LoadAsync(Count / 2, Count);
        await _loader.FlushAsync(Token);
        await _rig.Target.CompleteSyncAsync(Token);

        for (int i = 0; i < Count; i++)
        {
            Result read = _rig.Shards.Execute(i % 3, Op.Get(KeyOf(i))).Done.Only;
            Assert.Equal((ValueOf(i), ExpiryOf(i) ?? 0), (read.Value ?? "", read.ExpiryUnixMs));
        }

        Assert.Equal("element"u8.ToArray(), _rig.Run("LINDEX 0list 0"));
        Assert.Equal(("hidden", OperationStatus.NotFound), (_rig.Shards.StoredAt("0expired"), _rig.Shards.Execute(0, Op.Get("0expired")).Done.Only.Status));
    }

    [Fact]
    public async Task Strings_are_loaded_without_an_allocation_for_each()
    {
        await _rig.Target.ResetAsync(Token);
        await LoadAsync(0, Count);

        // One of the two loads can allocate a slab of the store.
        Assert.InRange(Math.Min(await MeasureAsync("0a--"u8.ToArray()), await MeasureAsync("0b--"u8.ToArray())), 0, 200);

        async Task<long> MeasureAsync(byte[] key)
        {
            const short Keys = 10_000;
            long before = GC.GetAllocatedBytesForCurrentThread();
            for (short i = 0; i < Keys; i++)
            {
                BitConverter.TryWriteBytes(key.AsSpan(2), i);
                _loader.OnString(key, "v"u8, expiryUnixMs: null);
            }

            await _loader.FlushAsync(Token);
            return (GC.GetAllocatedBytesForCurrentThread() - before) / Keys;
        }
    }

    [Fact]
    public async Task A_load_stops_at_the_memory_limit()
    {
        await _rig.Target.ResetAsync(Token);
        await LoadAsync(0, Count);
        await _loader.FlushAsync(Token);
        _rig.Shards[0].Copy.Store.Memory.BytesMax = 1;
        _loader.OnString("0more"u8, "value"u8, expiryUnixMs: null);
        await Assert.ThrowsAsync<GridOverloadedException>(() => _loader.FlushAsync(Token));
        Assert.Null(_rig.Shards.StoredAt("0more"));
    }

    [Fact]
    public async Task A_load_fails_if_a_shard_restarts_without_its_earlier_batches()
    {
        await _rig.Target.ResetAsync(Token);
        _rig.Shards.Persist(shard: 1);
        await LoadAsync(0, Count);
        _rig.Shards.RestartFromDisk(shard: 1, kept: 0);
        GridException failure = await Assert.ThrowsAsync<GridUnavailableException>(() => _loader.FlushAsync(Token));
        Assert.Equal("Shard 1 is not at the expected position.", failure.Message);
    }

    [Fact]
    public void Only_a_link_can_fill_a_keyspace() => Assert.StartsWith(
        "ERR GRID.FILL is only for a link", Encoding.ASCII.GetString(_rig.Run("GRID.FILL changes", "other")), StringComparison.Ordinal);

    private static string KeyOf(int number) => $"{number % 3}key{number}";

    private static string ValueOf(int number) => new((char)('a' + (number % 26)), number % 500 == 0 ? 10_000 : number % 300);

    private static long? ExpiryOf(int number) => number % 2 == 0 ? null : Later + number;

    private async Task LoadAsync(int first, int end)
    {
        for (int i = first; i < end; i++)
            _loader.OnString(Encoding.ASCII.GetBytes(KeyOf(i)), Encoding.ASCII.GetBytes(ValueOf(i)), ExpiryOf(i));
        await _loader.SendAsync(Token);
    }
}
