using System.Buffers.Binary;
using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Silo.FullSync;
using Grid.Streams.Queues;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;

namespace Grid.Silo.Pairs;

/// <summary>
/// Carries the items of all replication streams to their replicas' silos on direct connections. Orleans messages would copy each byte
/// several times, and delay the cluster's own messages behind snapshots.
/// </summary>
/// <remarks>
/// Thread-safe. A stream falls back to Orleans messages if the connection fails, or an item exceeds the size of a frame.
/// </remarks>
internal sealed class StreamRoutes(PairConnections connections, ILocalSiloDetails local, LinkSpeeds speeds, TimeProvider time) : IDirectRoutes
{
    /// <summary>
    /// How long an item waits for a connection that is being opened. A stream never returns from the fallback, and with TLS, a distant or
    /// newly started silo can take more than a second to connect.
    /// </summary>
    private static readonly TimeSpan MaxConnectWait = TimeSpan.FromSeconds(5);

    /// <summary>The same as the default for an Orleans call. The stream itself fails sooner.</summary>
    private static readonly TimeSpan MaxReplyWait = TimeSpan.FromSeconds(30);

    /// <inheritdoc/>
    public DirectRoute? Find(StreamId stream)
    {
        string? name = stream.GetNamespace();
        if (name is not (GridConstants.SnapshotStreams or GridConstants.CommandStreams))
            return null;
        SiloAddress silo = SiloBoundKey.Parse(stream.GetKeyAsString()).Silo;
        if (silo.Equals(local.SiloAddress))
            return null;
        return new Route(stream, silo.ToParsableString(), connections, speeds, time).DeliverAsync;
    }

    /// <summary>The route of one stream. It uses a single connection, because another one could skip an item that was lost.</summary>
    private sealed class Route(StreamId stream, string silo, PairConnections connections, LinkSpeeds speeds, TimeProvider time)
    {
        private readonly byte[] _prefix = StreamFrames.WriteId(stream);
        private Task<RequestConnection?>? _sent;

        public async Task<bool> DeliverAsync(PooledBuffer item)
        {
            ReplyTask reply = new();
            int bytes = item.Length;
            long sentAt = time.GetTimestamp();
            if (await (_sent = SendAsync(_sent ?? ConnectAsync(), item, reply)).ConfigureAwait(false) is null)
                return false;
            try
            {
                PooledBuffer receipt = await reply.Task.WaitAsync(MaxReplyWait).ConfigureAwait(false);
                if (BinaryPrimitives.TryReadInt64LittleEndian(receipt.Span, out long processingTicks))
                    speeds.OnTransferred(silo, bytes, time.GetElapsedTime(sentAt) - TimeSpan.FromTicks(processingTicks));
                receipt.ReleaseReceived();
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
            if (connections.ForStreams(silo, stream.GetNamespace()!) is not { } slot)
                return null;
            await slot.Attempt.WaitAsync(MaxConnectWait, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return slot.Current;
        }

        /// <returns>The connection, or null if this item or an earlier one was not sent.</returns>
        private async Task<RequestConnection?> SendAsync(Task<RequestConnection?> previous, PooledBuffer item, ReplyTask reply) =>
            await previous.ConfigureAwait(false) is { } connection
            && connection.TrySend(FrameKind.StreamItem, item, reply, inline: true, _prefix)
                ? connection
                : null;
    }
}
