using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Feeds;
using Grid.Client.Keyspaces;
using Grid.Client.Pipelines;
using Grid.Client.Routing;
using Grid.Silo.Contracts;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Requests;

/// <summary>Uses a client session of its own, so that a link neither uses up the application's limits nor holds up its calls.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ShardCaller(IServiceProvider services, GridSettings settings, TimeProvider time) : IShardCaller, IAsyncDisposable
{
    private const string RoutingKeyspace = NumberedShards.RoutingKeyspace;

    /// <summary>Longer than a failover, and than a wait for a lock.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly Lazy<KeyspaceCalls> _calls = new(() =>
    {
        OperationDispatcher session = Keyspace.Of(services.GetRequiredService<IGrid>().GetKeyspace(RoutingKeyspace)).Calls.Dispatcher.CreateSession();
        return new KeyspaceCalls(session, new ChangeFeeds(session), RoutingKeyspace, new KeyspaceOptions { Timeout = Timeout });
    });

    public int ShardCount => settings.Current.ShardCount;

    /// <remarks>A silo without data needs no directory of its own, so it goes by the reports of the others.</remarks>
    public bool HasDisks => !string.IsNullOrEmpty(settings.Current.DataDirectory)
        || (!settings.Current.HoldsData && services.GetRequiredService<ISiloReports>().HasDisks);

    private NumberedShards Commands => field ??= new NumberedShards(_calls.Value, ShardCount);

    public Task PauseAsync(CancellationToken cancellation) => Task.Delay(TimeSpan.FromSeconds(1), time, cancellation);

    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => settings.Current.Routing.ShardOf(keyspace, key, ShardCount);

    public Task<byte[]> CallAsync(int shard, ReadOnlySpan<byte> command, Durability durability, CancellationToken cancellation) =>
        Commands.CallAsync(shard, command, durability, cancellation);

    public async ValueTask DisposeAsync()
    {
        if (!_calls.IsValueCreated)
            return;
        await _calls.Value.Dispatcher.DisposeAsync().ConfigureAwait(false);
        _calls.Value.Feeds.Close();
    }
}
