using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Silo.Copies;

namespace Grid.Silo.Metadata;

/// <summary>Rebuilds the shard records of a single-silo cluster from the copies that the silo restored from disk.</summary>
internal static class RecordsFromCopies
{
    /// <summary>Returns the records that accepting the loss of every shard would write.</summary>
    /// <returns>Null unless the silo has an intact copy of every shard.</returns>
    public static List<ShardRecord>? Plan(CopyHost host, int shardCount)
    {
        List<ShardRecord> records = [];
        for (int shard = 0; shard < shardCount; shard++)
        {
            if (CopyReports.Poll(host, shard) is not { Exists: true } poll
                || poll.ToPolled() is not { State: CopyState.Complete, RestoredFrom.IsWhole: true } copy)
                return null;
            ShardRecord lost = LossPlan.Forgotten(shard);
            LossPlan plan = LossPlan.Decide(lost, new Dictionary<string, PolledCopy?> { [host.Silo] = copy }, [host.Silo]);
            records.Add(plan.Next(lost, copy.Name, Guid.NewGuid(), Guid.NewGuid()));
        }

        return records;
    }
}
