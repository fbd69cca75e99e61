using CsCheck;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Checks that watchers receive every committed change once and in order, or a notice that changes were missed.</summary>
public sealed class PrimaryChangeTests
{
    private readonly ChangeWatcher _watcher = new();

    [Fact]
    public void A_poll_waits_until_a_change_is_committed()
    {
        PrimaryRig rig = new PrimaryRig().With("b");
        Assert.Empty(_watcher.Ask(rig)!.Changes);
        Ticket question = _watcher.Begin(rig);
        rig.Do(WriteDurability.Primary, Op.Set("k", "new"));
        Assert.True(question.IsWaiting);
        rig.Acknowledge("b");
        Reported reported = Assert.Single(_watcher.Read(question)!.Changes);
        Assert.Equal((MutationKind.Set, "k", "new"), (reported.Kind, reported.Key, reported.Value));
        Assert.Equal(rig.Do(Op.Get("k")).Done.Only.Version, reported.Version);
    }

    [Fact]
    public void No_change_is_delivered_without_the_lease()
    {
        PrimaryRig rig = new PrimaryRig().With("b");
        _watcher.Ask(rig);
        rig.CopiesGrant = false;
        rig.Wait(1200, "b");
        rig.Do(WriteDurability.Primary, Op.Set("k"));
        rig.Acknowledge("b");
        Ticket question = _watcher.Begin(rig);
        Assert.True(question.IsWaiting);
        rig.CopiesGrant = true;
        rig.Wait(300, "b");
        Assert.Single(_watcher.Read(question)!.Changes);
    }

    [Fact]
    public void A_delete_records_its_reason()
    {
        PrimaryOptions options = new() { Replicas = 0, Keyspaces = new Dictionary<string, KeyspaceBounds> { ["ks"] = new() { EntriesMax = 2, Eviction = EvictionPolicy.LeastRecentlyUsed } } };
        PrimaryRig rig = new(options);
        _watcher.Ask(rig);
        rig.Do(Op.Set("a") with { TimeToLiveMs = 100 }, Op.Set("b"), Op.Delete("b"));
        rig.Wait(200);
        rig.Do(Op.Set("c"), Op.Set("d"));
        rig.Do(Op.Set("e"));
        rig.Do(Op.Clear());
        ChangeAnswer answer = _watcher.Ask(rig)!;
        Assert.Equal(
            [("b", EntryRemoval.Deleted), ("a", EntryRemoval.Expired), ("c", EntryRemoval.Evicted)],
            answer.Changes.Where(static change => change.Kind == MutationKind.Delete).Select(static change => (change.Key, change.Removal)));
        Assert.Equal(MutationKind.Clear, answer.Changes[^1].Kind);
    }

    [Fact]
    public void Other_keyspaces_and_keys_only_move_the_position()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 });
        ChangeWatcher watcher = new(prefix: "user:");
        ulong before = watcher.Ask(rig)!.Next;
        Ticket question = watcher.Begin(rig);
        rig.Do(Op.Set("user:1") with { Keyspace = "other" }, Op.Set("page:1"));
        Assert.True(question.IsWaiting);
        rig.Wait(1100);
        Assert.Empty(watcher.Read(question)!.Changes);
        Assert.True(watcher.Next > before);
        rig.Do(Op.Set("user:1"));
        Assert.Equal("user:1", Assert.Single(watcher.Ask(rig)!.Changes).Key);
    }

    [Fact]
    public void A_newer_poll_replaces_the_older_poll_of_the_same_client()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 });
        _watcher.Ask(rig);
        Ticket older = _watcher.Begin(rig), newer = _watcher.Begin(rig);
        Assert.Empty(_watcher.Read(older)!.Changes);
        Assert.Equal(1, rig.Core.WatchersWaiting);
        rig.Do(Op.Set("k"));
        Assert.Single(_watcher.Read(newer)!.Changes);
    }

    [Fact]
    public void A_successor_continues_from_the_position_without_a_rollback()
    {
        PrimaryRig rig = new PrimaryRig().With("b");
        _watcher.Ask(rig);
        rig.Do(Op.Set("k", "kept"));
        rig.Acknowledge("b");
        Assert.Single(_watcher.Ask(rig)!.Changes);
        Ticket question = _watcher.Begin(rig);
        rig.Do(Op.Set("k", "lost"));
        LogRecord log = new();
        log.Take(rig);
        log.CutAfter(rig.Core.Committed);
        PrimaryRig successor = log.Successor(rig, rig.Core.Committed);
        rig.Core.StepDown("it died");
        Assert.Equal(BatchStatus.NotPrimary, question.Done.Status);

        successor.Do(Op.Set("k", "newer"));
        ChangeAnswer answer = _watcher.Ask(successor)!;
        Assert.False(answer.Missed);
        Assert.Equal("newer", Assert.Single(answer.Changes).Value);
    }

    [Fact]
    public void A_watcher_from_another_lineage_is_notified_of_missed_changes()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 });
        _watcher.Ask(rig);
        _watcher.Lineage += 2;
        Assert.True(_watcher.Ask(rig)!.Missed);
        rig.Do(Op.Set("k"));
        ChangeAnswer next = _watcher.Ask(rig)!;
        Assert.False(next.Missed);
        Assert.Single(next.Changes);
    }

    /// <summary>Both recoveries resume in the same epoch and write the same offsets, so only the branch tells their positions apart.</summary>
    [Fact]
    public void A_watcher_follows_a_restart_from_disk_and_is_notified_of_a_rollback()
    {
        PrimaryOptions alone = new() { Replicas = 0 };
        PrimaryRig rig = new(alone);
        _watcher.Ask(rig);
        LogRecord snapshot = new();
        snapshot.Take(rig);

        PrimaryRig abandoned = snapshot.Successor(rig, rig.Core.Committed, alone, branch: 4);
        abandoned.Do(Op.Set("k", "spoiled"));
        Assert.Equal("spoiled", Assert.Single(_watcher.Ask(abandoned)!.Changes).Value);
        abandoned.Do(Op.Set("k", "again"));
        Assert.Equal("again", Assert.Single(_watcher.Ask(abandoned)!.Changes).Value);

        PrimaryRig rolledBack = snapshot.Successor(rig, rig.Core.Committed, alone, branch: 8);
        rolledBack.Do(Op.Set("k", "1"), Op.Set("k", "2"), Op.Set("k", "3"));
        Assert.True(_watcher.Ask(rolledBack)!.Missed);
    }

    [Fact]
    public void A_pending_poll_does_not_delay_a_handover()
    {
        PrimaryRig rig = new PrimaryRig().With("b");
        _watcher.Ask(rig);
        Ticket question = _watcher.Begin(rig);
        Assert.Null(rig.Core.HandOver("b", rig.Now));
        Assert.True(Assert.Single(rig.HandedOver).Surrendered);
        Assert.Equal(BatchStatus.NotPrimary, question.Done.Status);
    }

    [Fact]
    public void Changes_are_asked_for_in_batches_of_their_own()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 });
        Assert.Equal(BatchStatus.Malformed, rig.Do(Op.Changes(), Op.Set("k")).Done.Status);
        Assert.Equal(OperationStatus.Invalid, rig.Do(Op.Set("k"), Op.Changes()).Done.Results[1].Status);
    }

    /// <summary>Covers random histories of writes, expiry, slow replicas and failovers.</summary>
    [Fact]
    public void No_history_loses_changes_silently() => Gen.UInt.Sample(
        seed =>
        {
            Random random = new((int)seed);
            PrimaryOptions options = new() { Replicas = 1, BacklogBytesMax = 100_000 };
            PrimaryRig rig = new PrimaryRig(options).With("b");
            List<ulong> committed = [];
            LogRecord log = new();
            long noted = 0;
            ChangeWatcher[] watchers = [new(1, entriesMax: 3), new(2), new(3, entriesMax: 20)];
            log.Take(rig);
            for (int i = 0; i < 800; i++)
            {
                switch (random.Next(20))
                {
                    case < 12:
                        Op write = random.Next(8) switch
                        {
                            0 => Op.Delete($"k{random.Next(20)}"),
                            1 => Op.Set($"k{random.Next(20)}") with { TimeToLiveMs = random.Next(1, 300) },
                            2 when random.Next(10) == 0 => Op.Clear(),
                            3 => Op.Expire($"k{random.Next(20)}", random.Next(1, 500)),
                            _ => Op.Set($"k{random.Next(20)}", new string('v', random.Next(3000))),
                        };
                        rig.Do(write with { Keyspace = random.Next(3) == 0 ? "other" : "ks" });
                        break;
                    case < 15:
                        rig.Acknowledge("b", random.NextInt64(rig.Core.Committed, rig.Copy.Log.EndOffset + 1));
                        break;
                    case < 17:
                        rig.Wait(random.Next(100), "b");
                        break;
                    case 17 when random.Next(20) == 0:
                        log.CutAfter(random.NextInt64(rig.Core.Committed, rig.Copy.Log.EndOffset + 1));
                        rig = log.Successor(rig, rig.Core.Committed, options).With("b");
                        break;
                    default:
                        Poll(watchers[random.Next(watchers.Length)]);
                        break;
                }

                Note();
            }

            rig.Acknowledge("b");
            Note();
            foreach (ChangeWatcher watcher in watchers)
            {
                while (watcher.Next < committed[^1])
                    Poll(watcher);
            }

            void Note()
            {
                log.Take(rig);
                int keyspace = rig.Copy.Store.Find("ks")?.Id ?? -1;
                for (; noted < rig.Core.Committed; noted++)
                {
                    (long epoch, byte[] bytes) = log[noted + 1];
                    Mutation mutation = Mutation.Read(bytes);
                    if (mutation.Keyspace == keyspace && mutation.Kind is MutationKind.Set or MutationKind.Delete or MutationKind.Expire or MutationKind.Clear)
                        committed.Add(EntryVersion.Pack(epoch, noted + 1));
                }
            }

            void Poll(ChangeWatcher watcher)
            {
                ulong before = watcher.Next;
                if (watcher.Ask(rig) is not { } answer)
                    return;
                Note();
                if (answer.Missed)
                    Assert.True(rig.Copy.Log.FirstOffset > EntryVersion.Offset(before) + 1);
                IEnumerable<ulong> expected = answer.Missed || before == 0 ? [] : committed.Where(version => version > before && version <= answer.Next);
                Assert.Equal(expected, answer.Changes.Select(static change => change.Version));
            }
        },
        iter: 40);

    /// <summary>Records every mutation of a shard, like a replica that has been attached from the start.</summary>
    private sealed class LogRecord
    {
        private readonly List<(long Epoch, byte[] Bytes)> _mutations = [];

        public (long Epoch, byte[] Bytes) this[long offset] => _mutations[(int)offset - 1];

        public void Take(PrimaryRig rig)
        {
            while (_mutations.Count < rig.Copy.Log.EndOffset)
            {
                LogSlice slice = rig.Copy.Log.Read(_mutations.Count + 1, 1, _mutations.Count + 1);
                _mutations.Add((slice.Epoch, slice.Bytes.ToArray()));
            }
        }

        public void CutAfter(long offset) => _mutations.RemoveRange((int)offset, _mutations.Count - (int)offset);

        /// <summary>Returns the next primary, which takes over from this record.</summary>
        public PrimaryRig Successor(PrimaryRig rig, long committedSeen, PrimaryOptions? options = null, long? branch = null)
        {
            ShardCopy copy = PrimaryRig.NewCopy("a");
            for (int i = 0; i < _mutations.Count; i++)
                copy.Append(new LogSlice { Epoch = _mutations[i].Epoch, FirstOffset = i + 1, Count = 1, Bytes = _mutations[i].Bytes });
            copy.ApplyUpTo(committedSeen);
            ShardRecord record = rig.Core.Record;
            ShardRecord next = record.WithPrimary(copy.Name, record.Epoch + 1, [], Guid.NewGuid());
            return new PrimaryRig(options, copy, branch is { } id ? next with { Branches = next.Branches.Fork(id, next.Epoch) } : next);
        }
    }
}
