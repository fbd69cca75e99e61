using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Notifies the silos that a client has closed, so that they end its sessions on all their copies.</summary>
/// <remarks>
/// It uses only open direct connections, because an Orleans client has usually stopped by now. Nothing is retried: a silo that
/// misses the notice ends the sessions after their lifetime.
/// </remarks>
internal static class SessionClosing
{
    /// <summary>Measured in real time, because disposal must not depend on a test clock that nothing advances.</summary>
    private static readonly TimeSpan MaxWait = TimeSpan.FromMilliseconds(250);

    /// <summary>Sends the notices, and waits briefly so that they leave before the connections close. Never throws.</summary>
    public static async Task NotifyAsync(ShardRouter router, ShardSet shards) =>
        await SendAllAsync(router, shards).WaitAsync(MaxWait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private static async Task SendAllAsync(ShardRouter router, ShardSet shards)
    {
        HashSet<object> notified = [];
        List<Task> replies = [];
        for (int shard = 0; shard < shards.Count; shard++)
        {
            object? destination = (object?)router.FindLocal(shard) ?? router.FindConnection(shard);
            if (destination is null || !notified.Add(destination))
                continue;
            foreach (ulong client in shards.ClientIds)
                replies.Add(SendAsync(router, shard, client));
        }

        Task all = Task.WhenAll(replies);
        await all.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static async Task SendAsync(ShardRouter router, int shard, ulong client)
    {
        // After a fault, the transport may still be reading the request, so it is left to the garbage collector.
        PooledBuffer request = ClosingNotice.Create(shard, client);
        PooledBuffer reply = await router.ExecuteAsync(shard, request).ConfigureAwait(false);
        reply.ReleaseReceived();
        request.Release();
    }
}
