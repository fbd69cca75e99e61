using System.Buffers.Binary;
using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests that a watch of a missing key notices every write to that key, and no other.</summary>
public sealed class PrimaryWatchTests
{
    private static readonly PrimaryOptions Alone = new() { Replicas = 0 };

    private readonly PrimaryRig _rig = new(Alone);

    [Theory]
    [InlineData("set", false)]
    [InlineData("set;delete", false)]
    [InlineData("set;DEL k", false)]
    [InlineData("set;RENAME k other", false)]
    [InlineData("set;clear", false)]
    [InlineData("set;delete;GRID.WATCH k", false)]
    [InlineData("RPUSH k x;LPOP k", false)]
    [InlineData("SET k 1 PX 10;wait", false)]
    [InlineData("SET k 1 PX 10;wait;GET k", false)]
    [InlineData("SET k 1 PX 10;wait;clear", false)]
    [InlineData("SET k 1 PX 10;wait;GRID.WATCH k", false)]
    [InlineData("delete;DEL k;LPOP k;SET k 1 XX", true)]
    [InlineData("SET other 1;clear", true)]
    [InlineData("GRID.WATCH k;wait", true)]
    public void A_watch_of_a_missing_key_holds_until_the_key_is_written(string steps, bool holds)
    {
        byte[] version = Watch("k");
        foreach (string step in steps.Split(';'))
        {
            if (step == "wait")
                _rig.PassTime(20);
            else
                _rig.Do(step switch { "set" => Op.Set("k"), "delete" => Op.Delete("k"), "clear" => Op.Clear(), _ => Command(step.Split(' ')) });
        }

        Assert.Equal(holds, Holds(_rig, "k", version));
    }

    [Fact]
    public void A_key_that_one_call_creates_and_deletes_has_changed()
    {
        byte[] version = Watch("k");
        _rig.Do(Command("GRID.BATCH", "MULTI", "0", "ks", Nested("SET", "k", "1"), "ks", Nested("DEL", "k")));
        Assert.False(Holds(_rig, "k", version));

        static string Nested(params string[] command) => Encoding.Latin1.GetString(CommandRig.Encode(command));
    }

    [Fact]
    public void An_evicted_key_has_changed()
    {
        KeyspaceBounds bounds = new() { BytesMax = 30_000, Eviction = EvictionPolicy.LeastRecentlyUsed };
        PrimaryRig rig = new(Alone with { Keyspaces = new Dictionary<string, KeyspaceBounds> { ["ks"] = bounds } });
        byte[] version = Watch("k", rig);
        rig.Do(Op.Set("k", new string('x', 20_000)));
        rig.Do(Op.Set("other", new string('x', 20_000)));
        Assert.Equal(OperationStatus.NotFound, rig.Do(Op.Get("k")).Done.Only.Status);
        Assert.False(Holds(rig, "k", version));
    }

    [Fact]
    public void Removing_a_key_that_had_expired_before_the_watch_is_no_change()
    {
        _rig.Do(Op.Set("k"), Op.Expire("k", 10));
        _rig.PassTime(20);
        Assert.True(Holds(_rig, "k", Watch("k")));
    }

    [Fact]
    public void Deletes_of_other_keys_are_no_change()
    {
        byte[] version = Watch("k");
        for (int i = 0; i < 5000; i++)
            _rig.Do(Op.Set($"other{i}"), Op.Delete($"other{i}"));
        Assert.True(Holds(_rig, "k", version));
    }

    [Fact]
    public void A_key_is_forgotten_only_after_a_generation_of_others_and_then_counts_as_changed()
    {
        AbsentKeys keys = _rig.Copy.Store.AbsentKeysOf(_rig.Core.Epoch);
        byte[] version = Watch("k");
        for (ulong generation = 0; generation < 2; generation++)
        {
            Assert.True(Holds(_rig, "k", version));
            for (ulong i = 0; i < AbsentKeys.GenerationKeys; i++)
                keys.Watch("ks", "other"u8, (generation << 32) | i);
        }

        Watch("k");
        Assert.False(Holds(_rig, "k", version));
    }

    [Fact]
    public void A_clear_needs_no_memory_for_the_watched_keys()
    {
        // The clear is already in the log when the store applies it, and it is how users free memory.
        _rig.Do(Op.Set("k"));
        ShardStore store = _rig.Copy.Store;
        for (ulong i = 0; i < 2 * AbsentKeys.GenerationKeys; i++)
            store.AbsentKeysOf(_rig.Core.Epoch).Watch("ks", "other"u8, i);
        Assert.InRange(Allocations.Least(() => store.Find("ks")!.Clear(store.LastVersion + 1), rounds: 2), 0, 1024);
    }

    [Fact]
    public void A_watch_does_not_hold_in_another_epoch()
    {
        byte[] version = Watch("k");
        AbsentKeys next = _rig.Copy.Store.AbsentKeysOf(_rig.Core.Epoch + 1);
        Assert.Equal(0ul, next.VersionOf("ks", "k"u8, KeyHash.Compute("k"u8)));
        Assert.NotEqual(BinaryPrimitives.ReadUInt64LittleEndian(version), next.Watch("ks", "k"u8, KeyHash.Compute("k"u8)));
        Assert.Equal(_rig.Core.Epoch, EntryVersion.Epoch(BinaryPrimitives.ReadUInt64LittleEndian(version)));
    }

    private static Op Command(params string[] arguments) => new(OperationKind.WriteCommand, "k") { Encoded = CommandRig.Encode(arguments) };

    private static bool Holds(PrimaryRig rig, string key, byte[] version) =>
        rig.Do(Command("GRID.BATCH", "MULTI", "1", "ks", key, "VERSION", Encoding.Latin1.GetString(version))).Done.Only.Value switch
        {
            "*0\r\n" => true,
            ":0\r\n" => false,
            var other => throw new InvalidOperationException(other),
        };

    private byte[] Watch(string key, PrimaryRig? rig = null) =>
        (rig ?? _rig).Do(Command("GRID.WATCH", key) with { Kind = OperationKind.ReadCommand }).Done.Only.Bytes[4..^2];
}
