using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Regions;
using Grid.Replication.Sessions;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests how a primary logs large values, reports them to watchers, and waits for a full log.</summary>
public sealed class PrimaryLargeValueTests
{
    private static readonly PrimaryOptions Alone = new() { Replicas = 0, BacklogBytesMax = 1 << 30 };
    private static readonly PrimaryOptions Tight = new() { Replicas = 1, UncommittedBytesMax = 2500 };

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_copy_that_applies_the_log_equals_the_primary(int seed)
    {
        (PrimaryRig rig, LargeValueCommands commands) = (new(Alone), new(seed));
        for (int i = 0; i < 600; i++)
            Assert.Equal(OperationStatus.Ok, rig.Do(Write(commands.Next("ks"))).Done.Only.Status);
        AssertLogReproducesStore(rig);
    }

    [Fact]
    public void A_result_that_exceeds_one_mutation_is_staged_and_appears_at_one_offset()
    {
        PrimaryRig rig = new(Alone with { FormatLevel = FormatLevels.Required });
        for (int i = 0; i < 3; i++)
            rig.Do(Write(["RPUSH", "list", .. Enumerable.Repeat(new string((char)('a' + i), 100_000), 230)]));
        ChangeWatcher watcher = new();
        watcher.Ask(rig);

        Result copied = rig.Do(Write("COPY", "list", "copy")).Done.Only;
        Assert.Equal((":1\r\n", ":690\r\n"), (copied.Value, rig.Do(Write("LLEN", "copy")).Done.Only.Value));
        Assert.Equal((0, 2), (rig.Copy.Store.Staging!.Entries, rig.Copy.Store.Entries));
        List<Reported> changes = [];
        while (watcher.Next < copied.Version)
            changes.AddRange(watcher.Ask(rig)!.Changes);
        Assert.Equal([("copy", copied.Version)], changes.Select(static change => (change.Key, change.Version)));
        AssertLogReproducesStore(rig);
    }

    [Fact]
    public void Staged_pieces_expire_on_their_own()
    {
        PrimaryRig rig = new(Alone);
        rig.Do(Write("GRID.LOAD", "k", LargeValueCommands.ListPieces("k", 1000)[0]));
        Assert.Equal(1, rig.Copy.Store.Staging!.Entries);

        // The next term must find the keyspace too.
        rig = new PrimaryRig(Alone, rig.Copy, rig.Core.Record.WithPrimary(rig.Copy.Name, 2, [], Guid.NewGuid()));
        rig.PassTime(Grid.Commands.Transactions.Transaction.StagedLifetimeMs);
        rig.Wait(10_000);
        Assert.Equal(0, rig.Copy.Store.Staging!.Entries);
    }

    [Fact]
    public void A_watcher_gets_the_full_value_of_every_change_or_a_notice_that_it_missed_one()
    {
        (PrimaryRig rig, string text) = (new(Alone), new('x', 2000));
        ulong start = rig.Do(Op.Set("a", text), Op.Set("b", text)).Done.Results[1].Version;
        rig.Do(Write("APPEND", "a", "1"), Write("APPEND", "b", "1"), Write("APPEND", "b", "2"));
        ChangeWatcher onA = new(1, "a") { Next = start, Lineage = rig.Core.Record.Mark }, onB = new(2, "b") { Next = start, Lineage = onA.Lineage };
        Assert.Equal((false, "1"), Suffixes(onA));
        Assert.Equal((true, "12"), Suffixes(onB));

        rig.Do(Write("APPEND", "b", "3"), Write("APPEND", "b", "4"));
        Assert.Equal((false, "123 1234"), Suffixes(onB));

        (bool Missed, string Values) Suffixes(ChangeWatcher watcher) => watcher.Ask(rig) is { } answer
            ? (answer.Missed, string.Join(' ', answer.Changes.Select(change => change.Value[text.Length..])))
            : default;
    }

    [Theory]
    [InlineData(FormatLevels.References, false, true)]
    [InlineData(FormatLevels.References, true, false)]
    [InlineData(FormatLevels.Required, false, false)]
    public void The_log_refers_to_stored_values_only_if_its_readers_can_follow(int level, bool isExported, bool refers)
    {
        PrimaryRig rig = new(Alone with { FormatLevel = level });
        rig.Copy.IsExported = isExported;
        rig.Do(Op.Set("text", new string('x', 20_000)));
        rig.Do(Write(["RPUSH", "list", .. Enumerable.Repeat("ten-bytes!", 2000)]));
        foreach (string command in (string[])["RENAME text moved", "COPY list copy"])
        {
            long offset = rig.Copy.Log.EndOffset + 1;
            rig.Do(Write(command.Split(' ')));
            Assert.Equal(refers, rig.Copy.Log.BytesFrom(offset) is > 0 and < 200);
        }

        AssertLogReproducesStore(rig);
    }

    [Theory]
    [InlineData("RENAME text moved", "RENAME moved text")]
    [InlineData("COPY list first", "COPY list second")]
    public void Another_cluster_syncs_again_only_for_a_reference_from_before_its_first_read(string before, string after)
    {
        PrimaryRig rig = new(Alone);
        rig.Do(Write(["RPUSH", "list", .. Enumerable.Repeat("element", 2000)]));
        ulong start = rig.Do(Op.Set("text", new string('x', 20_000))).Done.Only.Version;
        ulong synced = rig.Do(Write(before.Split(' '))).Done.Only.Version;
        Assert.True(Export(start).IsLost);

        rig.Do(Write(after.Split(' ')));

        Assert.InRange(Export(synced).Steps.Length, 14_000, int.MaxValue);

        ChangeRun Export(ulong position)
        {
            PooledBuffer runs = PooledBuffer.Rent(256);
            PrimaryState primary = new(rig.Core.Record.Mark, LogPosition.Of(start).Epoch, rig.Copy.Log.EndOffset, NowMs: 1);
            new LogExporter(static _ => true).Read(rig.Copy, primary, new LogCursor(0, primary.Mark, position, []), runs);
            byte[] bytes = runs.Span.ToArray();
            runs.Release();
            return ChangeRun.ReadAll(bytes).Single();
        }
    }

    [Fact]
    public void A_watcher_gets_the_value_of_a_renamed_string_and_no_change_of_a_copied_collection()
    {
        (PrimaryRig rig, string text) = (new(Alone), new('x', 20_000));
        rig.Do(Write(["RPUSH", "list", .. Enumerable.Repeat("element", 2000)]));
        ulong start = rig.Do(Op.Set("a", text)).Done.Only.Version;
        rig.Do(Write("RENAME", "a", "b"), Write("COPY", "list", "copy"));
        ChangeWatcher watcher = new() { Next = start, Lineage = rig.Core.Record.Mark };
        Assert.Equal(["Delete a 0", "Set b 20000", "Expire copy 0"], Ask());

        // The primary now knows the watcher, and logs the value, which the store no longer has under the first key.
        rig.Do(Write("RENAME", "b", "c"), Write("RENAME", "c", "d"));
        Assert.Equal(["Delete b 0", "Delete c 0", "Set c 20000", "Set d 20000"], Ask().Order());

        IEnumerable<string> Ask() => watcher.Ask(rig)!.Changes.Select(static c => $"{c.Kind} {c.Key} {c.Value?.Length ?? 0}");
    }

    [Fact]
    public void A_watcher_sees_a_rename_as_a_delete_and_a_change_without_a_value()
    {
        (PrimaryRig rig, ChangeWatcher watcher) = (new(Alone), new());
        rig.Do(Write("RPUSH", "a", "x"));
        watcher.Ask(rig);
        rig.Do(Write("RENAME", "a", "b"));
        Assert.Equal([(MutationKind.Delete, "a"), (MutationKind.Expire, "b")], watcher.Ask(rig)!.Changes.Select(static c => (c.Kind, c.Key)));
    }

    [Fact]
    public void The_old_key_of_a_rename_is_missing_only_after_the_commit()
    {
        PrimaryRig rig = new PrimaryRig(Tight).With("b");
        rig.Do(Write("RPUSH", "a", "x"));
        rig.Acknowledge("b");
        rig.Do(Write("RENAME", "a", "b"));
        Assert.True(rig.Do(Op.Get("a")).IsWaiting);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Writes_that_fill_the_log_wait_for_its_commit_and_keep_their_order(int replicas)
    {
        PrimaryRig rig = new PrimaryRig(Tight with { Replicas = replicas }).With(replicas == 0 ? [] : ["b"]);
        Op[] writes = [.. Enumerable.Range(0, 20).Select(static i => Op.Set("k", $"{i,1000}"))];
        Ticket third = rig.DoInOrder(3, Op.Get("k")), second = rig.DoInOrder(2, Op.Set("k", "second"));
        Ticket first = rig.Execute(Requests.Build(writes, number: 1, client: 7, epoch: 1));
        for (int i = 0; i < 20; i++)
        {
            if (replicas > 0)
                rig.Acknowledge("b");
            rig.Wait(50);
        }

        Assert.Equal(Enumerable.Repeat(OperationStatus.Ok, 21), first.Done.Results.Append(second.Done.Only).Select(static r => r.Status));
        Assert.Equal("second", third.Done.Only.Value);
    }

    [Fact]
    public void Writes_are_rejected_when_a_full_log_does_not_commit()
    {
        PrimaryRig rig = new PrimaryRig(Tight with { MaxLogStallMs = 200 }).With("b");
        Ticket batch = rig.Do([.. Enumerable.Repeat(Op.Set("k", new string('x', 3000)), 2)]);
        rig.Wait(250, "b");
        Assert.Equal(OperationStatus.Overloaded, rig.Do(Op.Set("other")).Done.Only.Status);
        rig.Acknowledge("b");
        Assert.Equal([OperationStatus.Ok, OperationStatus.Overloaded], batch.Done.Results.Select(static result => result.Status));
    }

    private static Op Write(params string[] arguments) => new(OperationKind.WriteCommand, arguments[1]) { Encoded = CommandRig.Encode(arguments) };

    private static void AssertLogReproducesStore(PrimaryRig rig)
    {
        using ShardStore replica = new(new PagePool());
        SessionTable sessions = new();
        for (long next = 1; next <= rig.Core.LogEnd;)
        {
            LogSlice slice = rig.Copy.Log.Read(next, 1 << 20, rig.Core.LogEnd);
            MutationApplier.Apply(replica, sessions, slice);
            next += slice.Count;
        }

        Assert.Equal(LargeValueTests.DigestOf(rig.Copy.Store), LargeValueTests.DigestOf(replica));
    }
}
