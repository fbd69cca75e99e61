using Grid.Client.Contracts.Operator;
using Grid.Server.Backups;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Tests which earlier backup an incremental backup builds on, and which backups are removed.</summary>
public sealed class BackupPlanTests
{
    private static readonly Guid Lineage = new("11111111-2222-3333-4444-555555555555");

    [Theory]
    [InlineData(0, 0, true)]
    [InlineData(23, 100, true)]
    [InlineData(24, 100, false)]
    [InlineData(3, 1_600_000, true)]
    [InlineData(3, 1_700_000, false)]
    public void A_shard_is_written_in_full_when_it_has_too_many_changes(int files, long bytes, bool isBuiltOn)
    {
        ShardBackup last = Shard(10_000_000, files, bytes);
        Assert.Equal(isBuiltOn ? new BackupPoint(Lineage, 1, 100 + files) : null, BackupPlan.Since(last));
        Assert.Null(BackupPlan.Since(null));
    }

    [Fact]
    public void Few_changes_never_cause_a_new_checkpoint() => Assert.NotNull(BackupPlan.Since(Shard(100, 1, 1_000_000)));

    [Theory]
    [InlineData(1, "1,2,3,4,5")]
    [InlineData(2, "1,2,3,4")]
    [InlineData(3, "1,2")]
    [InlineData(4, "")]
    [InlineData(5, "")]
    public void An_unreadable_backup_is_not_counted_and_is_deleted_with_others_of_its_age(int keep, string outdated)
    {
        // Manifests 2 and 4 are corrupt.
        Assert.Equal(outdated, string.Join(",", BackupPlan.Outdated([1, 2, 3, 4, 5, 6], [1, 3, 5, 6], keep)));
    }

    [Fact]
    public void Only_files_of_ours_that_no_backup_needs_are_removed()
    {
        BackupManifest kept = new() { Number = 7, Cluster = "c", Began = default, Ended = default, Shards = [Shard(10, 1, 10)] };
        string[] names = ["shard-0000-000001.rdb", "shard-0000-000002.mutations", "shard-0000-000003.mutations", "shard-0001-000001.vcs", "shard-0000-000009.vcs.tmp", "backup-000007.json", "backup-000008.json.tmp", "notes.txt", "shard-1.rdb", "shard-0000-000003.mutations.old", "x.tmp"];
        Assert.Equal(["shard-0000-000003.mutations", "shard-0001-000001.vcs", "shard-0000-000009.vcs.tmp", "backup-000008.json.tmp"], BackupPlan.Unneeded(names, [kept]));
    }

    [Theory]
    [InlineData(true, 25, "3,1")]
    [InlineData(true, 45, "")]
    [InlineData(true, 5, "3,2,1")]
    [InlineData(false, 5, "3")]
    [InlineData(false, null, "3")]
    public void The_retention_keeps_the_start_of_every_retained_time(bool isContinuous, int? days, string outdated)
    {
        // The backups are 50 to 10 days old, and the log continues 1, 2 and 4.
        DateTimeOffset start = DateTimeOffset.UnixEpoch;
        IEnumerable<BackupManifest> backups = Enumerable.Range(1, 5).Reverse().Select(number => new BackupManifest
        {
            Number = number,
            Cluster = "c",
            Began = start,
            Ended = start.AddDays(10 * number),
            Log = number is 3 or 5 ? null : new LogAnchor(Lineage, number, 0, start),
            Shards = [],
        });
        BackupSettings settings = new() { Cluster = "c", IsContinuous = isContinuous, Keep = 1, Retain = days * TimeSpan.FromDays(1) };
        BackupList all = new([.. backups], new Dictionary<int, string>());
        Assert.Equal(outdated, string.Join(",", BackupPlan.Outdated(all, settings, start.AddDays(60))));
    }

    private static ShardBackup Shard(long baseBytes, int files, long bytes) => new()
    {
        Shard = 0,
        At = default,
        Lineage = Lineage,
        Epoch = 1,
        Offset = 100 + files,
        Entries = 1,
        Files = [
            new BackupFile { Name = "shard-0000-000001.rdb", Kind = BackupFileKind.Base, Epoch = 1, Offset = 100, Bytes = baseBytes, Sha256 = "" },
            .. Enumerable.Range(1, files).Select(i => new BackupFile { Name = $"shard-0000-{i + 1:D6}.mutations", Kind = BackupFileKind.Mutations, Epoch = 1, Offset = 100 + i, Bytes = bytes, Sha256 = "" }),
        ],
    };
}
