using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Node.Pairs;
using Grid.Silo.CommandStream;
using Grid.Silo.Pairs;
using Grid.Streams.Queues;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;

namespace Grid.Silo.Shards;

/// <summary>
/// Delivers the items of snapshot streams on a direct connection, which saves several copies of each byte, and a pulling agent and a
/// subscription for each shard.
/// </summary>
/// <remarks>
/// Thread-safe. A stream falls back to an agent if the other silo has version 0.2.0, the connection fails, an item exceeds the size of a
/// frame, or the application requires agents.
/// </remarks>
internal sealed class SnapshotRoutes(PairConnections connections, CommandSubscribers subscribers) : IDirectRoutes
{
    /// <summary>How long an item waits for a connection that is being opened.</summary>
    private static readonly TimeSpan MaxConnectWait = TimeSpan.FromSeconds(1);

    /// <summary>The same as the default for an Orleans call. The stream itself fails sooner.</summary>
    private static readonly TimeSpan MaxReplyWait = TimeSpan.FromSeconds(30);

    /// <inheritdoc/>
    public DirectRoute? Find(StreamId stream)
    {
        if (stream.GetNamespace() != GridConstants.SnapshotStreams)
            return null;
        string key = stream.GetKeyAsString();
        string silo = SiloBoundKey.Parse(key).Silo.ToParsableString();
        return new Route(SiloBoundKey.ShardOf(key), () => subscribers.RequireSnapshotAgents ? null : connections.ForSnapshots(silo)).DeliverAsync;
    }

    /// <summary>The route of one stream. It uses a single connection, because another one could skip an item that was lost.</summary>
    private sealed class Route(int shard, Func<ConnectionSlot?> findSlot)
    {
        private readonly byte[] _prefix = PairFrames.WriteShard(shard);
        private Task<RequestConnection?>? _sent;

        public async Task<bool> DeliverAsync(PooledBuffer item)
        {
            ReplyTask reply = new();
            if (await (_sent = SendAsync(_sent ?? ConnectAsync(), item, reply)).ConfigureAwait(false) is null)
                return false;
            try
            {
                (await reply.Task.WaitAsync(MaxReplyWait).ConfigureAwait(false)).ReleaseReceived();
                return true;
            }
            catch (Exception)
            {
                // The agent repeats the item, and reports the failure if it persists.
                return false;
            }
        }

        private async Task<RequestConnection?> ConnectAsync()
        {
            if (findSlot() is not { } slot)
                return null;
            await slot.Attempt.WaitAsync(MaxConnectWait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return slot.Current is { AcceptsSnapshots: true } connection ? connection : null;
        }

        /// <returns>The connection, or null if this item or an earlier one was not sent.</returns>
        private async Task<RequestConnection?> SendAsync(Task<RequestConnection?> previous, PooledBuffer item, ReplyTask reply) =>
            await previous.ConfigureAwait(false) is { } connection
            && findSlot() is not null
            && connection.TrySend(FrameKind.SnapshotItem, item, reply, inline: true, _prefix)
                ? connection
                : null;
    }
}
