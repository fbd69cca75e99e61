using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>A value that keeps its size is replaced in the record of a packed collection, unless the old record is still needed.</summary>
public sealed class PackedReplaceTests : IDisposable
{
    private static readonly ulong Hash = KeyHash.Compute("h"u8);

    private readonly CommandRig _rig = new();

    public PackedReplaceTests() => _rig.Run("HSET", "h", "f", "old");

    private Keyspace Keyspace => _rig.Store.Find(_rig.Keyspace)!;

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData(0)]
    [InlineData(1_900_000_000_000)]
    public void A_replacement_sets_the_version_and_the_expiry(long expiryMs)
    {
        Replace(expiryMs, ranks: [0]);
        Assert.True(Keyspace.TryGet("h"u8, Hash, _rig.NowMs, out EntryView entry));
        Assert.Equal((_rig.Version + 1, expiryMs), (entry.Version, entry.ExpiryUnixMs));
        Assert.Equal("$3\r\nnew\r\n", _rig.Run("HGET", "h", "f"));
    }

    [Fact]
    public void A_snapshot_keeps_the_old_value()
    {
        using ShardSnapshot snapshot = _rig.Store.BeginSnapshot(_rig.Version);
        Replace(expiryMs: 0, ranks: [0]);
        StoredItems.Collector collector = new();
        snapshot.Next(collector, int.MaxValue, int.MaxValue);
        Assert.Equal([("f", "old")], collector.Entries["h"]);
    }

    [Fact]
    public void The_record_is_unchanged_if_a_later_edit_fails()
    {
        Assert.Throws<MalformedException>(() => Replace(expiryMs: 0, ranks: [0, 1]));
        Assert.Equal("$3\r\nold\r\n", _rig.Run("HGET", "h", "f"));
    }

    private void Replace(long expiryMs, int[] ranks)
    {
        PooledBuffer buffer = PooledBuffer.Rent(64);
        foreach (int rank in ranks)
            ItemEdit.Replace(rank, "new"u8).Write(buffer);
        SpanReader edits = new(buffer.Span.ToArray());
        buffer.Release();
        Keyspace.Edit("h"u8, Hash, created: null, ref edits, expiryMs, _rig.Version + 1);
    }
}
