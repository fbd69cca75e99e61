using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Node.Pairs;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Silo.FullSync;
using Grid.Streams;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

namespace Grid.Silo.CommandStream;

/// <summary>
/// The channels from a shard's primary to its replicas: a command stream and a snapshot stream for each silo. After its handoff, a
/// replica gets its commands on the link that all shards share instead.
/// </summary>
/// <remarks>Used on the grain's turns only, except for <see cref="FindPairLink"/> and the delegates passed to a snapshot.</remarks>
/// <param name="shard">The shard.</param>
/// <param name="provider">The stream provider.</param>
/// <param name="control">The provider's flow control.</param>
/// <param name="pairs">Sends the pair calls.</param>
/// <param name="speeds">Detects fast links.</param>
/// <param name="subscribers">Detects other subscribers to the command streams.</param>
/// <param name="refused">Called on any thread with the silo, the attach number and the reason when a replica's silo rejects a link's
/// items.</param>
internal sealed class ReplicaStreams(
    int shard,
    [FromKeyedServices(GridConstants.StreamProvider)] IStreamProvider provider,
    [FromKeyedServices(GridConstants.StreamProvider)] IGridStreamControl control,
    PairSender pairs,
    LinkSpeeds speeds,
    CommandSubscribers subscribers,
    Action<string, long, string> refused)
{
    /// <summary>Replaced as a whole. Every item searches it, and a shard has too few replicas for hashing their names to pay off.</summary>
    private volatile Replica[] _replicas = [];

    /// <summary>Whether this silo allows links to hand off to the shared link.</summary>
    public bool AllowsSharedLink => !subscribers.RequireStreams;

    /// <summary>Completes when the replica has processed every item on its command stream.</summary>
    public Task DrainCommandsAsync(string silo) => control.WhenHeldAtMostAsync(Of(silo).Commands.StreamId, 0);

    /// <summary>Sends a link's further items on the shared link, until it is abandoned.</summary>
    public void UseSharedLink(string silo, long attach)
    {
        Replica replica = Of(silo);
        replica.Attach = attach;
        replica.Link = pairs.Open(silo, shard, reason => refused(silo, attach, reason));
    }

    /// <summary>Sends a command item and takes over its reference. Completes when there is capacity for more.</summary>
    public Task SendAsync(string silo, PooledBuffer item)
    {
        Replica replica = Of(silo);
        if (replica.Link is null)
            return replica.Commands.OnNextAsync(item);
        if (!subscribers.RequireStreams)
            return replica.Link.SendAsync(item);
        item.Release();
        return Task.FromException(new InvalidOperationException("the link must switch to the command stream, which a setting or a subscriber now requires"));
    }

    /// <summary>Returns a link that uses pair calls, on which items can be sent outside a turn. Call under the copy's lock.</summary>
    public CommandLink? FindPairLink(string silo, long attach) =>
        Find(silo) is { } replica && replica.Attach == attach && !subscribers.RequiredStreamsRecently ? replica.Link : null;

    /// <summary>
    /// The flush control for pair calls. Notify it of turns, and flush it after each turn that may have sent items, outside the copy's
    /// lock.
    /// </summary>
    public PairFlush Calls { get; } = pairs.FlushOf(shard);

    /// <summary>Returns a function that sends snapshot items to a member.</summary>
    public Func<PooledBuffer, Task> SnapshotsTo(SnapshotMember member)
    {
        IAsyncStream<PooledBuffer> stream = Of(member.Silo).SnapshotsFor(member);
        return item => stream.OnNextAsync(item);
    }

    /// <summary>
    /// Completes when at most the given number of the stream's currently queued bytes are unacknowledged. Callable from any thread,
    /// after <see cref="SnapshotsTo"/>.
    /// </summary>
    public Task WhenHeldAtMostAsync(SnapshotMember member, long bytes) =>
        control.WhenHeldAtMostAsync(Find(member.Silo)!.SnapshotsFor(member).StreamId, bytes);

    /// <summary>
    /// Returns the size of a member's next snapshot piece, so that writes to its silo do not wait behind it. Callable from any thread.
    /// </summary>
    /// <remarks>On a fast link, late writes wait for a CPU, and smaller pieces would take even more CPU time.</remarks>
    public int NextPieceBytes(SnapshotMember member, int chunkBytes) =>
        speeds.IsFast(member.Silo) ? chunkBytes : pairs.NextPieceBytes(member.Silo, chunkBytes);

    /// <inheritdoc cref="LinkSpeeds.IsStoringFaster"/>
    public bool IsStoringFaster(string silo) => speeds.IsStoringFaster(silo);

    /// <summary>Discards the items queued for a replica whose link has ended.</summary>
    public void Abandon(string silo)
    {
        control.Abandon(StreamId.Create(GridConstants.CommandStreams, KeyOf(silo)));
        control.Abandon(StreamId.Create(GridConstants.SnapshotStreams, KeyOf(silo)));
        if (Find(silo) is { Link: { } link } replica)
        {
            pairs.Close(link);
            replica.Link = null;
        }
    }

    private string KeyOf(string silo) => SiloBoundKey.ForReplica(shard, silo);

    private Replica? Find(string silo)
    {
        foreach (Replica replica in _replicas)
        {
            if (replica.Silo == silo)
                return replica;
        }

        return null;
    }

    private Replica Of(string silo)
    {
        if (Find(silo) is not { } replica)
        {
            replica = new Replica(
                SiloNames.Share(silo),
                provider.GetStream<PooledBuffer>(StreamId.Create(GridConstants.CommandStreams, KeyOf(silo))),
                provider.GetStream<PooledBuffer>(StreamId.Create(GridConstants.SnapshotStreams, KeyOf(silo))));
            // The latest first, because the silos of earlier replicas may be gone.
            _replicas = [replica, .. _replicas];
        }

        return replica;
    }

    /// <summary>The channels to the replica on one silo.</summary>
    private sealed class Replica(string silo, IAsyncStream<PooledBuffer> commands, IAsyncStream<PooledBuffer> snapshots)
    {
        public string Silo => silo;

        public IAsyncStream<PooledBuffer> Commands => commands;

        public IAsyncStream<PooledBuffer> SnapshotsFor(SnapshotMember member) => member.DualChannel ? snapshots : commands;

        /// <summary>The attach number of the link that last moved to the shared link.</summary>
        public long Attach { get; set; }

        /// <summary>That link, if it is still open.</summary>
        public CommandLink? Link { get; set; }
    }
}
