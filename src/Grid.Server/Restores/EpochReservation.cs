using System.Globalization;
using System.Text;
using Grid.Server.Backups;

namespace Grid.Server.Restores;

/// <summary>Chooses a restored cluster's first epoch, so that its versions and fencing tokens exceed those of its predecessors.</summary>
/// <remarks>
/// Epochs are too few for the clock to separate any two restores. Their clusters share only the backup's location, so each restore records
/// its epoch there.
/// </remarks>
internal static class EpochReservation
{
    private const string Prefix = "restore-epoch-";

    /// <summary>The epochs that a cluster can use in a day. A failover takes one, and a restart from disk a few hundred.</summary>
    private const int EpochsPerDay = 512;

    private const int MinDays = 8;
    private const int MaxFullDays = 120;
    private const int EpochsPerLaterDay = 96;

    /// <summary>Beyond this distance, steps are small, because a backup that seeds each test run would use up all epochs.</summary>
    private const int MaxFullStepsDistance = 64 * EpochsPerDay;

    private const int SmallStep = 4;
    private const int MaxAttempts = 64;
    private const int MaxFileBytes = 64;

    /// <summary>Returns an epoch above all that the backup's cluster can have reached. It may have outlived its backups.</summary>
    /// <param name="seen">The highest epoch in the backups.</param>
    /// <param name="age">The time since the cluster was last backed up.</param>
    public static long Estimate(long seen, TimeSpan age)
    {
        double days = Math.Max(0, age.TotalDays);
        double fullDays = Math.Min(days, MaxFullDays);
        return seen + (long)((EpochsPerDay * (MinDays + fullDays)) + (EpochsPerLaterDay * (days - fullDays)));
    }

    /// <summary>Records and returns an epoch above those of all restores since the restored time. Earlier ones were drills.</summary>
    /// <param name="directory">The backup's location.</param>
    /// <param name="estimate">The lowest epoch to return.</param>
    /// <param name="restored">The time of the restored data.</param>
    /// <param name="now">The current time.</param>
    /// <param name="cancellation">Cancels the operation.</param>
    /// <returns>The epoch, and the reason if it could not be recorded.</returns>
    public static async Task<(long Epoch, string? Problem)> ReserveAsync(
        BackupDirectory directory, long estimate, DateTimeOffset restored, DateTimeOffset now, CancellationToken cancellation)
    {
        long epoch = estimate;
        try
        {
            IReadOnlyList<string> names = await directory.Store.ListAsync(Prefix, cancellation);
            long[] reserved = [.. names.Select(EpochOf).Where(static one => one > 0).OrderDescending()];
            foreach (long earlier in reserved.TakeWhile(one => After(one) > estimate))
            {
                if (await ReadTimeAsync(directory, earlier, cancellation) < restored.ToUnixTimeMilliseconds())
                    continue;
                epoch = After(earlier);
                break;
            }

            long timeMs = Math.Max(now.ToUnixTimeMilliseconds(), restored.ToUnixTimeMilliseconds());
            byte[] content = Encoding.ASCII.GetBytes($"{timeMs} {Guid.NewGuid():N}");
            for (int attempt = 0; attempt < MaxAttempts; attempt++)
            {
                // Steps over the files of drills singly, and leaves a concurrent restore its full range.
                while (reserved.Contains(epoch))
                    epoch++;
                if (await directory.TryCreateAsync(NameOf(epoch), content, cancellation))
                {
                    await DeleteAsync(directory, reserved.Where(one => one < epoch), cancellation);
                    return (epoch, null);
                }

                epoch = After(epoch);
            }

            return (epoch, "too many restores are starting at the same time");
        }
        catch (IOException failure)
        {
            return (epoch, failure.Message.TrimEnd('.'));
        }

        long After(long earlier) => earlier + (earlier - estimate < MaxFullStepsDistance ? EpochsPerDay : SmallStep);
    }

    private static string NameOf(long epoch) => $"{Prefix}{epoch}";

    private static long EpochOf(string name) =>
        int.TryParse(name.AsSpan(Prefix.Length), NumberStyles.None, CultureInfo.InvariantCulture, out int epoch) ? epoch : 0;

    /// <summary>A corrupt file counts as recent, which costs only epochs.</summary>
    private static async Task<long> ReadTimeAsync(BackupDirectory directory, long epoch, CancellationToken cancellation)
    {
        byte[] content = new byte[MaxFileBytes];
        int length = await directory.Store.ReadAsync(NameOf(epoch), 0, content, cancellation);
        string time = Encoding.ASCII.GetString(content, 0, length).Split(' ')[0];
        return long.TryParse(time, CultureInfo.InvariantCulture, out long timeMs) ? timeMs : long.MaxValue;
    }

    /// <summary>Keeps the highest few of the superseded files, whose names a concurrent restore may still try to create.</summary>
    private static async Task DeleteAsync(BackupDirectory directory, IEnumerable<long> descending, CancellationToken cancellation)
    {
        const int Kept = 8;
        try
        {
            await directory.Store.DeleteAsync([.. descending.Skip(Kept).Select(NameOf)], cancellation);
        }
        catch (IOException)
        {
            // The epoch is reserved, and the next restore deletes the files if the store allows that.
        }
    }
}
