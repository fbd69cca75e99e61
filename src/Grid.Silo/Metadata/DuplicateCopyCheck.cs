using Grid.Node.Copies;
using Grid.Node.Disks;
using Grid.Replication.Copies;
using Grid.Silo.Membership;

namespace Grid.Silo.Metadata;

/// <summary>Stops a silo from becoming active with copies whose ids a running silo has too, whichever store holds the membership.</summary>
/// <remarks>
/// A shard that resumes from disk recognizes its copies by id, so it would take an outdated duplicate for a copy that has every persisted
/// write. A copied directory duplicates all ids, so a sample is enough.
/// </remarks>
internal sealed class DuplicateCopyCheck(CopyHost host, CopyDisk disk, SiloMembership membership, ShardPolls polls)
    : ILifecycleParticipant<ISiloLifecycle>
{
    private const int SampleSize = 16;

    /// <summary>The silo has restored its copies and is in the membership table, but is not given any work yet.</summary>
    private const int Stage = ServiceLifecycleStage.ApplicationServices;

    private static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(3);

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (disk.IsKept)
            lifecycle.Subscribe(nameof(DuplicateCopyCheck), Stage, _ => RunAsync());
    }

    /// <exception cref="OrleansConfigurationException">Another silo has one of this silo's copies.</exception>
    private Task RunAsync()
    {
        ShardCopy[] sample = [.. host.All.Select(static hosted => hosted.Copy).Where(static copy => copy.RestoredFrom is not null).Take(SampleSize)];
        IEnumerable<string> others = membership.Current.Alive.Where(silo => silo != membership.Local);
        return Task.WhenAll(others.SelectMany(silo => sample.Select(copy => CheckAsync(silo, copy))));
    }

    private async Task CheckAsync(string silo, ShardCopy copy)
    {
        if (await polls.AskAsync(copy.Shard, silo, PollTimeout) is { Exists: true } other && other.CopyId == copy.Name.CopyId)
            throw DataDirectoryErrors.Duplicated(disk.Folder!, SiloAddress.FromParsableString(silo).Endpoint.ToString());
    }
}
