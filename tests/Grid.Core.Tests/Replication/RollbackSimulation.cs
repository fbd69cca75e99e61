using System.Collections.Immutable;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Log;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>
/// One shard that is written, fails over, restarts from disk, and is rolled back to snapshots of its record and disk. Backups and watchers
/// keep every position that they were given. The simulation asserts invariant 21 of the replication protocol.
/// </summary>
internal sealed class RollbackSimulation(int seed)
{
    private const int Steps = 120;

    private readonly Random _random = new(seed);
    private readonly List<Disk> _snapshots = [];
    private readonly List<Issued> _issued = [];
    private Disk _disk = null!;
    private long _nowSeconds;
    private int _writes;

    private CopyName Copy { get; } = new("silo", Guid.AllBitsSet);

    public void Run()
    {
        ShardRecord first = ShardRecord.Fresh(0, NewGuid(), NewGuid()).WithPrimary(Copy, 1, [], NewGuid()) with { OnDisk = [Copy] };
        _disk = new Disk(first, [], 0, 0);
        Write();
        for (int step = 0; step < Steps; step++)
        {
            Step();
            CheckPositions();
        }

        CheckVersions();
    }

    private void Step()
    {
        _nowSeconds += _random.Next(8) == 0 ? 1 : 0;
        switch (_random.Next(8))
        {
            case 0 or 5:
                _snapshots.Add(_disk);
                return;
            case 1:
                // Enough of them to reach the epochs that a later recovery from an earlier snapshot skips to.
                FailOver(_random.Next(1, 2 * DiskResumption.Step));
                break;
            case 2 or 3:
                Recover(_disk);
                break;
            case 4 or 6 when _snapshots.Count > 0:
                // Mostly the latest one, so that some histories grow long enough to forget branches.
                Recover(_snapshots[_random.Next(4) == 0 ? _random.Next(_snapshots.Count) : ^1]);
                break;
            default:
                break;
        }

        for (int writes = _random.Next(1, 4); writes > 0; writes--)
            Write();
    }

    private void Write()
    {
        ShardRecord record = _disk.Record;
        _disk = _disk with { Log = _disk.Log.Add(new Entry(record.Epoch, ++_writes)), WrittenAtSeconds = _nowSeconds };
        _issued.Add(new Issued(record.Mark, new LogPosition(record.Epoch, _disk.Log.Count), _writes, _disk.Recoveries));
    }

    private void FailOver(int times) =>
        _disk = _disk with { Record = _disk.Record.WithPrimary(Copy, _disk.Record.Epoch + times, [], NewGuid()) };

    private void Recover(Disk disk)
    {
        ShardRecord record = disk.Record;
        PolledCopy restored = new(Copy, CopyState.Complete, new LogPosition(record.Epoch, disk.Log.Count), record.Epoch, Reigns: false)
        {
            RestoredFrom = new DiskOrigin(Copy.CopyId),
        };
        TakeoverPlan plan = DiskRecovery.Decide(record, [restored], [Copy.Silo], suspended: []);
        TimeSpan age = TimeSpan.FromSeconds(_nowSeconds - disk.WrittenAtSeconds);
        ShardRecord next = DiskResumption.Resume(record.WithPrimary(plan.Copy, plan.Epoch, plan.InSync, NewGuid()), age);
        _disk = disk with { Record = next, Recoveries = disk.Recoveries + 1 };
    }

    /// <summary>An accepted position means the same data as when it was issued, and a recent position of this history is accepted.</summary>
    private void CheckPositions()
    {
        ShardHistory history = new();
        for (int i = 0; i < _disk.Log.Count; i++)
            history.Observe(_disk.Log[i].Epoch, i + 1);
        foreach ((long mark, LogPosition at, int write, int recoveries) in _issued)
        {
            bool isInLog = at.Offset <= _disk.Log.Count;
            bool isSameData = isInLog && _disk.Log[(int)at.Offset - 1].Write == write;
            bool isAccepted = isInLog && history.EpochAt(at.Offset) == at.Epoch && _disk.Record.HasEpoch(mark, at.Epoch);
            if (isAccepted && !isSameData)
                Assert.Fail($"18: seed {seed}: position {at} of an abandoned history is accepted by {_disk.Record}");
            if (isSameData && !isAccepted && _disk.Recoveries - recoveries < BranchHistory.MaxBranches)
                Assert.Fail($"18: seed {seed}: position {at} of the current history is rejected by {_disk.Record}");
        }
    }

    /// <summary>A snapshot is used twice, the second time at four times its age. The second run starts above the versions of the first.</summary>
    private void CheckVersions()
    {
        Disk snapshot = _disk;
        long age = 1L << _random.Next(20);
        _nowSeconds = snapshot.WrittenAtSeconds + age - 1;
        Recover(snapshot);
        FailOver(_random.Next(DiskResumption.Step));
        long abandoned = _disk.Record.Epoch;
        _nowSeconds = snapshot.WrittenAtSeconds + (4 * age);
        Recover(snapshot);
        if (_disk.Record.Epoch <= abandoned)
            Assert.Fail($"18: seed {seed}: the shard resumes in epoch {_disk.Record.Epoch}, and epoch {abandoned} was abandoned");
    }

    private Guid NewGuid()
    {
        byte[] bytes = new byte[16];
        _random.NextBytes(bytes);
        return new Guid(bytes);
    }

    /// <summary>Everything that a volume snapshot captures.</summary>
    private sealed record Disk(ShardRecord Record, ImmutableList<Entry> Log, long WrittenAtSeconds, int Recoveries);

    /// <summary>A mutation; <paramref name="Write"/> is unique over all histories.</summary>
    private sealed record Entry(long Epoch, int Write);

    private sealed record Issued(long Mark, LogPosition At, int Write, int Recoveries);
}
