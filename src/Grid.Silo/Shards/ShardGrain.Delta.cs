using Grid.Replication.FullSync;

namespace Grid.Silo.Grains;

/// <content>Answers the requests of delta syncs.</content>
internal sealed partial class ShardGrain
{
    /// <inheritdoc/>
    public async ValueTask<byte[]> CompareAsync(string silo, long attach, byte[] request)
    {
        OutgoingDelta? delta = null;
        if (_primary is not null)
            await _host!.RunAsync((primary, link, _) => delta = primary.FindDelta(link.silo, link.attach), (silo, attach));
        return delta is null ? [] : await _snapshots!.AnswerAsync(delta, request);
    }
}
