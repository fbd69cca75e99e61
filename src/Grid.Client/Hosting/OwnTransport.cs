using Grid.Client.Contracts;
using Grid.Client.Routes;

namespace Grid.Client.Hosting;

/// <summary>The transport over Grid's own Orleans client. Connects that client before the first request.</summary>
internal sealed class OwnTransport(OwnClient client, FrontTransport through) : IGridTransport
{
    public ShardRouter Router => through.Router;

    public Task<FormatLevelRefusal?> RaiseFormatLevelAsync(int level) => through.RaiseFormatLevelAsync(level);

    public async ValueTask<ClusterInfo> GetAsync()
    {
        await client.ConnectForCallAsync().ConfigureAwait(false);
        return await through.GetAsync().ConfigureAwait(false);
    }

    public void Dispose() => through.Dispose();
}

/// <summary>Watches calls with a <see cref="GatewayWatch"/>.</summary>
internal sealed class GatewayCallWatch(GatewayWatch watch) : ICallWatch
{
    public ValueTask<T> CallAsync<T>(Func<ValueTask<T>> call, TimeSpan holdTime = default) => new(call().AsTask().WatchedBy(watch, holdTime));
}
