using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Client.Routing;
using Grid.Formats.Operations;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Requests;

/// <summary>Uses a client session of its own, so that a link neither uses up the application's limits nor holds up its calls.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ShardCaller(IServiceProvider services, GridSettings settings, TimeProvider time) : IShardCaller, IAsyncDisposable
{
    /// <summary>Only routes the calls, and never has entries.</summary>
    private const string RoutingKeyspace = "grid-follow";

    /// <summary>Longer than a failover, and than a wait for a lock.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly Lazy<KeyspaceCalls> _calls = new(() =>
    {
        OperationDispatcher session = Keyspace.Of(services.GetRequiredService<IGrid>().GetKeyspace(RoutingKeyspace)).Calls.Dispatcher.CreateSession();
        return new KeyspaceCalls(session, new ChangeFeeds(session), RoutingKeyspace, new KeyspaceOptions { Timeout = Timeout });
    });

    public int ShardCount => settings.Current.ShardCount;

    public bool HasDisks => !string.IsNullOrEmpty(settings.Current.DataDirectory);

    /// <summary>A key of each shard.</summary>
    private byte[][] Keys => field ??= FindKeys(ShardCount);

    public Task PauseAsync(CancellationToken cancellation) => Task.Delay(TimeSpan.FromSeconds(1), time, cancellation);

    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => settings.Current.Routing.ShardOf(keyspace, key, ShardCount);

    public Task<byte[]> CallAsync(int shard, ReadOnlySpan<byte> command, Durability durability, CancellationToken cancellation) =>
        _calls.Value.Command(
            Keys[shard],
            new Operation { Kind = OperationKind.WriteCommand, Value = command },
            static (PendingOperation _, in OperationResult result) => result.Value.ToArray(),
            state: null,
            new CallOptions { Durability = durability },
            cancellation,
            FormatLevels.Extended).AsTask();

    public async ValueTask DisposeAsync()
    {
        if (!_calls.IsValueCreated)
            return;
        await _calls.Value.Dispatcher.DisposeAsync().ConfigureAwait(false);
        _calls.Value.Feeds.Close();
    }

    private static byte[][] FindKeys(int shardCount)
    {
        byte[][] keys = new byte[shardCount][];
        for (int number = 0, missing = shardCount; missing > 0; number++)
        {
            byte[] key = Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture));
            ref byte[] slot = ref keys[ShardHash.Shard(key, shardCount)];
            missing -= slot is null ? 1 : 0;
            slot = key;
        }

        return keys;
    }
}
