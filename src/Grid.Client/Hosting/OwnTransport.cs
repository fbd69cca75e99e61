using Grid.Client.Contracts;
using Grid.Client.Pipelines;
using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;

namespace Grid.Client.Hosting;

/// <summary>The transport over Grid's own Orleans client. Connects that client before the first request.</summary>
internal sealed class OwnTransport(OwnClient client, FrontTransport through) : IGridTransport
{
    public IShardTransport ForWaiting => through.ForWaiting;

    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request) => through.ExecuteAsync(shard, request);

    public bool CanSendInline(int shard) => through.CanSendInline(shard);

    public RequestConnection? FindConnection(int shard) => through.FindConnection(shard);

    public void Send(int shard, PooledBuffer request, IReplyReceiver receiver, bool inline) => through.Send(shard, request, receiver, inline);

    public Task<FormatLevelRefusal?> RaiseFormatLevelAsync(int level) => through.RaiseFormatLevelAsync(level);

    public async ValueTask<ClusterInfo> GetAsync()
    {
        await client.ConnectForCallAsync().ConfigureAwait(false);
        return await through.GetAsync().ConfigureAwait(false);
    }

    public void Dispose() => through.Dispose();
}
