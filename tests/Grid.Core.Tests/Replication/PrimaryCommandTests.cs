using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests how commands interact with the primary's log, sessions, limits and plain operations.</summary>
public sealed class PrimaryCommandTests
{
    private static readonly PrimaryOptions Alone = new() { Replicas = 0 };

    private long _batches;

    [Fact]
    public void A_repeated_pop_returns_the_same_element_and_version()
    {
        PrimaryRig rig = new(Alone);
        rig.Do(Write("RPUSH", "queue", "a", "b"));
        Result first = Numbered(rig, 1, Write("LPOP", "queue"));
        Result again = Numbered(rig, 1, Write("LPOP", "queue"), repeats: true);
        Assert.Equal(("$1\r\na\r\n", first.Version), (again.Value, again.Version));
        Assert.Equal("$1\r\nb\r\n", Numbered(rig, 2, Write("LPOP", "queue")).Value);
    }

    [Fact]
    public void String_operations_reject_a_collection_except_those_that_apply_to_any_entry()
    {
        PrimaryRig rig = new(Alone);
        ulong version = rig.Do(Write("RPUSH", "list", "a")).Done.Only.Version;
        Op getOrAdd = Op.Set("list") with { Condition = WriteCondition.IfAbsent, Flags = OperationFlags.ReturnExisting };
        Assert.All(
            rig.Do(Op.Get("list"), Op.Add("list", 1), getOrAdd).Done.Results,
            static result => Assert.Equal((OperationStatus.Invalid, (long)EntryType.List, null), (result.Status, result.Number, result.Value)));
        Assert.Equal(version, rig.Do(new Op(OperationKind.Peek, "list")).Done.Only.Version);
        Assert.Equal([0, 1, 1], ((OperationFlags[])[default, OperationFlags.KeysOnly, OperationFlags.WithTypes])
            .Select(flags => new ScanPageReader(rig.Do(Op.Scan() with { Flags = flags }).Done.Only.Bytes).Count));
        Assert.Equal(SharedReadStatus.Busy, rig.Copy.Store.Find("ks")!.TryReadShared("list"u8, KeyHash.Compute("list"u8), 0, null, out _, out _));
        rig.Do(Op.Set("list", "abcde"));
        Assert.Equal("abcde", rig.Do(Op.Get("list")).Done.Only.Value);
    }

    [Fact]
    public void Only_a_poll_that_asks_for_events_gets_them_in_place_of_the_changes()
    {
        PrimaryRig rig = new(Alone);
        (ChangeWatcher plain, ChangeWatcher named) = (new(client: 98), new() { Flags = OperationFlags.WithEvents });
        rig.Do(Op.Set("first"));
        plain.Ask(rig);
        named.Ask(rig);
        rig.Do(Write("SETEX", "key", "9", "v"), Op.Delete("key"));
        Assert.Equal([(MutationKind.Set, "v"), (MutationKind.Delete, "")], Changes(plain));
        Assert.Equal([(MutationKind.Compound, "nnew $set gexpire "), (MutationKind.Delete, "")], Changes(named));

        IEnumerable<(MutationKind, string)> Changes(ChangeWatcher watcher) => watcher.Ask(rig)!.Changes.Select(static change => (change.Kind, change.Value));
    }

    [Theory]
    [InlineData("HPEXPIRE h 100 FIELDS 1 f", MutationKind.Compound, "hhexpired gdel ")]
    [InlineData("PEXPIRE h 100", MutationKind.Delete, "")]
    public void A_hash_that_loses_its_last_field_has_other_events_than_one_that_expires(string expire, MutationKind kind, string events)
    {
        PrimaryRig rig = new(Alone);
        ChangeWatcher plain = new(client: 98);
        ChangeWatcher named = new() { Flags = OperationFlags.WithEvents };
        rig.Do(Write("HSETEX", "h", "EX", "100", "FIELDS", "1", "f", "v"), Write(expire.Split(' ')));
        plain.Ask(rig);
        named.Ask(rig);
        rig.Wait(100);
        Assert.Equal(OperationStatus.NotFound, rig.Do(new Op(OperationKind.Peek, "h")).Done.Only.Status);
        Assert.Equal([(MutationKind.Delete, EntryRemoval.Expired)], plain.Ask(rig)!.Changes.Select(static one => (one.Kind, one.Removal)));
        Assert.Equal([(kind, events)], named.Ask(rig)!.Changes.Select(static one => (one.Kind, one.Value)));
    }

    [Fact]
    public void An_expired_collection_is_deleted_through_the_log_before_it_is_replaced()
    {
        PrimaryRig rig = new(Alone);
        ChangeWatcher watcher = new();
        rig.Do(Write("RPUSH", "list", "old"), Op.Expire("list", 100));
        watcher.Ask(rig);
        rig.PassTime(200);
        Assert.Equal(":1\r\n", rig.Do(Write("RPUSH", "list", "new")).Done.Only.Value);
        Assert.Equal(
            [(MutationKind.Delete, EntryRemoval.Expired), (MutationKind.Expire, EntryRemoval.Deleted)],
            watcher.Ask(rig)!.Changes.Select(static change => (change.Kind, change.Removal)));
    }

    [Fact]
    public void The_changes_of_one_command_share_a_version_and_a_page()
    {
        PrimaryRig rig = new(Alone);
        ChangeWatcher watcher = new(entriesMax: 1);
        rig.Do(Op.Set("a"), Op.Set("b"));
        watcher.Ask(rig);
        ulong version = rig.Do(Write("DEL", "a", "b", "missing")).Done.Only.Version;
        Assert.Equal([new Reported(MutationKind.Delete, "a", version), new Reported(MutationKind.Delete, "b", version)], watcher.Ask(rig)!.Changes);
    }

    [Fact]
    public void A_full_keyspace_evicts_other_keys_rejects_further_growth_and_allows_pops()
    {
        KeyspaceBounds bounds = new() { BytesMax = 30_000, Eviction = EvictionPolicy.LeastRecentlyUsed };
        PrimaryRig rig = new(Alone with { Keyspaces = new Dictionary<string, KeyspaceBounds> { ["ks"] = bounds } });
        rig.Do(Write("RPUSH", "list", "first"), Op.Set("other", new string('x', 10_000)));
        int pushed = 0;
        while (pushed < 100 && rig.Do(Write("RPUSH", "list", new string('x', 900))).Done.Only.Status == OperationStatus.Ok)
            pushed++;
        Assert.InRange(pushed, 20, 33);
        Assert.Equal(OperationStatus.NotFound, rig.Do(Op.Get("other")).Done.Only.Status);
        Assert.Equal("$5\r\nfirst\r\n", rig.Do(Write("LPOP", "list")).Done.Only.Value);
    }

    [Fact]
    public void A_command_that_fails_after_writing_changes_nothing()
    {
        PrimaryRig rig = new(Alone);
        rig.Do(Op.Set("a"));
        rig.Core.ServeOnlyOwnKeys(2, static (key, _) => key.Length - 1);
        long end = rig.Core.LogEnd;
        Assert.StartsWith("-CROSSSLOT", rig.Do(Write("DEL", "a", "bb")).Done.Only.Value);
        Assert.StartsWith("-ERR Write commands", rig.Do(Write("DEL", "a") with { Kind = OperationKind.ReadCommand }).Done.Only.Value);
        Assert.Equal(end, rig.Core.LogEnd);
    }

    internal static Op Write(params string[] arguments) =>
        new(OperationKind.WriteCommand, arguments[1]) { Encoded = CommandRig.Encode(arguments) };

    private Result Numbered(PrimaryRig rig, long number, Op operation, bool repeats = false) =>
        rig.Execute(Requests.Build([operation], number: ++_batches, firstOperation: number, settledBelow: 1, repeats: repeats)).Done.Only;
}
