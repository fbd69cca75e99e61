using System.Text;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Replication.Primary;
using Grid.Storage;
using Grid.Storage.Collections;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests that the primary removes expired fields without any access to their hashes.</summary>
public sealed class FieldRemovalTests
{
    private readonly PrimaryRig _rig = new(new PrimaryOptions { Replicas = 0 });

    /// <summary>The keys give a small record and one with a dedicated array, and the counts a packed collection and a tree.</summary>
    [Theory]
    [InlineData(1, 3)]
    [InlineData(1, 5000)]
    [InlineData(20_000, 3)]
    [InlineData(20_000, 200)]
    public void Expired_fields_are_removed_and_then_the_hash_with_its_last_one(int keyLength, int fields)
    {
        string key = new('k', keyLength);
        Run(["HSETEX", "old", "PX", "100", "FIELDS", $"{fields}", .. Enumerable.Range(0, fields).SelectMany(static i => new[] { $"{i}", "v" })]);
        Run("HSETEX", "old", "PX", "2000", "FIELDS", "1", "last", "v");
        Run("RENAME", "old", key);
        Run("EXPIRE", key, "100");
        Run("PERSIST", key);
        Assert.Equal(2 * (fields + 1), StoredItems(key));
        _rig.Wait(1000);
        Assert.Equal((2, "$1\r\nv\r\n"), (StoredItems(key), Run("HGET", key, "last")));
        _rig.Wait(1100);
        Assert.Equal(0, _rig.Copy.Store.Find("ks")?.Entries ?? 0);
    }

    [Fact]
    public void A_hash_that_compaction_has_moved_is_still_found()
    {
        const int Keys = 6000, KeptOneIn = 50;
        for (int i = 0; i < Keys; i++)
            Run("HSETEX", $"{i:D5}", "PX", "5000", "FIELDS", "1", "f", new string('v', 1500));
        for (int i = 0; i < Keys; i++)
            _ = i % KeptOneIn == 0 ? Run("HSET", $"{i:D5}", "g", "v") : Run("DEL", $"{i:D5}");
        _rig.Wait(6000);
        Assert.NotEqual(0, _rig.Copy.Store.Find("ks")!.Statistics.Moved);
        Assert.All(Enumerable.Range(0, Keys / KeptOneIn), i => Assert.Equal(1, StoredItems($"{i * KeptOneIn:D5}")));
    }

    [Fact]
    public void After_the_wall_clock_jumps_a_field_keeps_its_time_to_live_and_transfers_use_the_wall_clock()
    {
        Run("HSETEX", "h", "PX", "5000", "FIELDS", "1", "f", "v");
        _rig.WallAheadMs = 3_600_000;
        byte[] reply = _rig.Do(PrimaryCommandTests.Write("GRID.PIECE", "h", "0")).Done.Only.Bytes!;
        SpanReader items = new(CollectionPiece.Read(new RespReader(reply).Read().Text).Items);
        Assert.Equal(_rig.Now.UnixMs + 3_605_000, ExpiringHashLayout.ExpiryOf(Item.Read(ref items)));
        Assert.Equal(_rig.Now.UnixMs + 3_605_000, ExpiringHashLayout.ExpiryOf(Item.Read(ref items)));
        Assert.Equal("*1\r\n:5000\r\n", Run("HPTTL", "h", "FIELDS", "1", "f"));
    }

    private string? Run(params string[] command) => _rig.Do(PrimaryCommandTests.Write(command)).Done.Only.Value;

    private long StoredItems(string key)
    {
        byte[] bytes = Encoding.ASCII.GetBytes(key);
        _rig.Copy.Store.Find("ks")!.Lookup(bytes, KeyHash.Compute(bytes), nowMs: 0, out EntryView entry);
        return new StoredCollection(entry.Stored).Count;
    }
}
