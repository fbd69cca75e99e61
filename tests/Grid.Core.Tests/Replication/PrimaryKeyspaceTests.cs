using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Sessions;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the creation and removal of keyspaces, and the limit on keyspaces per shard.</summary>
public sealed class PrimaryKeyspaceTests
{
    private const int Max = 4;

    private readonly PrimaryRig _rig = new(new PrimaryOptions { Replicas = 0, KeyspacesMax = Max });

    [Fact]
    public void An_empty_keyspace_is_removed_for_each_new_one()
    {
        for (int i = 0; i < 10 * Max; i++)
        {
            Assert.Equal(OperationStatus.Ok, Do(Op.Set("k") with { Keyspace = $"ks{i}" }).Status);
            Assert.Equal(OperationStatus.Ok, Do(i % 2 == 0 ? Op.Delete("k") with { Keyspace = $"ks{i}" } : new Op(OperationKind.Clear) { Keyspace = $"ks{i}" }).Status);
        }

        Assert.Equal(Max, _rig.Copy.Store.Keyspaces.Count);
    }

    [Fact]
    public void A_nonempty_keyspace_is_kept_and_the_limit_is_reported()
    {
        for (int i = 0; i < Max; i++)
            Do(Op.Set("k", $"{i}") with { Keyspace = $"ks{i}" });
        Result refused = Do(Op.Set("k") with { Keyspace = "more" });
        Assert.Equal((OperationStatus.Overloaded, Max), (refused.Status, refused.Number));
        Assert.Equal(OperationStatus.NotFound, Do(Op.Delete("k") with { Keyspace = "more" }).Status);

        // This also works for the newest keyspace.
        Do(Op.Delete("k") with { Keyspace = $"ks{Max - 1}" });
        Assert.Equal(OperationStatus.Ok, Do(Op.Set("k") with { Keyspace = "more" }).Status);
        for (int i = 0; i < Max - 1; i++)
            Assert.Equal($"{i}", Do(Op.Get("k") with { Keyspace = $"ks{i}" }).Value);
    }

    /// <summary>
    /// Copies that replay the log get the same keyspaces. Older versions that do not know removals keep each name's first number.
    /// </summary>
    [Fact]
    public void All_copies_forget_the_same_and_older_ones_are_not_confused()
    {
        Random rng = new(5);
        for (int i = 0; i < 300; i++)
        {
            string name = $"ks{rng.Next(3 * Max)}";
            Do(rng.Next(3) == 0 ? Op.Set("k") with { Keyspace = name } : Op.Delete("k") with { Keyspace = name });
        }

        PagePool pages = new();
        using ShardStore replica = new(pages);
        LogSlice log = _rig.Copy.Log.Read(1, int.MaxValue);
        MutationApplier.Apply(replica, new SessionTable(), log);
        Assert.Equal(log.Count, _rig.Copy.Log.EndOffset);
        Assert.Equal(Named(_rig.Copy.Store), Named(replica));
        Assert.InRange(replica.Keyspaces.Count, 1, Max);

        using ShardStore old = new(pages);
        ReadOnlySpan<byte> rest = log.Bytes;
        for (int i = 0; i < log.Count; i++)
        {
            Mutation mutation = Mutation.Read(rest);
            if (!KeyspaceRemoval.Is(mutation))
                MutationApplier.Apply(old, new SessionTable(), mutation, (ulong)i + 1);
            else
                Assert.False(old.Find(mutation.Keyspace)!.Delete(mutation.Key, KeyHash.Compute(mutation.Key), (ulong)i + 1));
            rest = rest[mutation.Length..];
        }

        Assert.Equal(old.Keyspaces.Count, old.Keyspaces.DistinctBy(static keyspace => keyspace.Name).Count());
        Assert.Equal(_rig.Copy.Store.Entries, old.Entries);
    }

    [Fact]
    public void A_snapshot_in_progress_reads_the_original_values()
    {
        Do(Op.Set("k") with { Keyspace = "a" });
        Do(Op.Set("k") with { Keyspace = "b" });
        ShardStore store = _rig.Copy.Store;
        Names during = new(), after = new();
        using (ShardSnapshot snapshot = store.BeginSnapshot(store.LastVersion))
        {
            Do(Op.Delete("k") with { Keyspace = "a" });
            Assert.True(store.Remove(store.Find("a")!.Id));
            Assert.Null(store.Find("a"));
            Do(Op.Set("l") with { Keyspace = "b" });
            while (snapshot.Next(during, 1, 1))
            {
            }
        }

        using (ShardSnapshot snapshot = store.BeginSnapshot(store.LastVersion))
        {
            while (snapshot.Next(after, 1, 1))
            {
            }
        }

        Assert.Equal(["a", "k", "b", "k"], during.All);
        Assert.Equal(["b", "k", "l"], after.All.Take(1).Concat(after.All.Skip(1).Order()));
    }

    [Fact]
    public void Reads_are_counted()
    {
        Do(Op.Set("k"));
        Do(Op.Get("k"));
        Do(Op.Get("k"));
        Do(Op.Get("absent"));
        KeyspaceStatistics statistics = _rig.Copy.Store.Keyspaces.Single().Statistics;
        Assert.Equal((2, 1), (statistics.Hits, statistics.Misses));
    }

    private static IEnumerable<(int, string)> Named(ShardStore store) => store.Keyspaces.Select(static keyspace => (keyspace.Id, keyspace.Name)).Order();

    private Result Do(Op operation) => _rig.Do(operation).Done.Only;

    private sealed class Names : ISnapshotSink
    {
        public List<string> All { get; } = [];

        public void OnKeyspace(int id, string name) => All.Add(name);

        public void OnEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryMs, ulong version) => All.Add(System.Text.Encoding.UTF8.GetString(key));
    }
}
