using Grid.Node.Copies;
using Grid.Node.Disks;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Delays shutdown until the shard records list this silo's primaries as on disk, because only listed copies can be recovered from disk. A
/// record is updated shortly after the shard's first write.
/// </summary>
internal sealed class DiskRecording(CopyHost host, CopyWriter writer, CopyDisk disk, TimeProvider time)
{
    /// <summary>Limits the wait, because records cannot change once a majority of the voters has stopped.</summary>
    private static readonly TimeSpan TimeMax = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    /// <summary>Waits until the record of every local primary lists its copy as on disk.</summary>
    /// <param name="enough">Ends the wait early.</param>
    public async Task WaitAsync(CancellationToken enough)
    {
        using CancellationTokenSource timeout = new(TimeMax, time);
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(enough, timeout.Token);
        while (!limit.IsCancellationRequested && disk is { IsKept: true, Trouble: null } && host.All.Where(IsToBeRecorded).ToArray() is { Length: > 0 } waiting)
        {
            foreach (HostedCopy hosted in waiting)
                writer.Persist(hosted);
            await Task.Delay(Pause, time, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>An unwritten shard's record is updated with its first write, provided that the copy is on disk by then.</summary>
    private static bool IsToBeRecorded(HostedCopy hosted) => hosted.Use(copy =>
        hosted.Primary is { IsDown: false, Record: var record } && (record.Unwritten ? copy.Persisted <= 0 : !record.OnDisk.Contains(copy.Name)));
}
