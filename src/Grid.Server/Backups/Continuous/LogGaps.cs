using Grid.Client.Contracts.Operator;

namespace Grid.Server.Backups.Continuous;

/// <summary>Reads the mutations that precede a primary's backlog from the shard's other copies, so that the chain continues.</summary>
internal static class LogGaps
{
    /// <summary>Returns the replies of a round, in which other copies' runs replace those that could not continue.</summary>
    /// <param name="replies">The replies of the primaries.</param>
    /// <param name="readOthers">Asks the silos to fill the given gaps.</param>
    public static async Task<BackupLogReply[]> FillAsync(BackupLogReply[] replies, Func<BackupLogRun[], Task<BackupLogReply[]>> readOthers)
    {
        BackupLogRun[] gaps = [.. replies.SelectMany(static reply => reply.Runs).Where(static run => run.BacklogStart is not null)];
        if (gaps.Length == 0)
            return replies;
        BackupLogReply[] others = Array.ConvertAll(await readOthers(gaps), AsFilling);
        HashSet<int> filled = [.. others.SelectMany(static reply => reply.Runs).Select(static run => run.Shard)];
        return [.. replies.Select(WithoutFilled), .. others];

        BackupLogReply WithoutFilled(BackupLogReply reply) =>
            reply with { Runs = Array.FindAll(reply.Runs, run => run.End is not null || !filled.Contains(run.Shard)) };
    }

    /// <summary>A run without an end has no bytes, so it can be removed. Only a primary knows whether a run is current.</summary>
    private static BackupLogReply AsFilling(BackupLogReply reply) =>
        reply with { Runs = [.. reply.Runs.Where(static run => run.End is not null).Select(static run => run with { IsCurrent = false })] };
}
