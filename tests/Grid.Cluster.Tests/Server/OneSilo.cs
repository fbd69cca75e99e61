using Xunit;

namespace Grid.Cluster.Tests.Server;

/// <summary>
/// A single silo process without replicas, started on first use. Tests that share it must not stop it and must use their own keys and
/// keyspaces.
/// </summary>
public sealed class OneSilo : IAsyncLifetime
{
    internal const int Shards = 4;
    internal const string Token = "correct-horse-battery";

    private static readonly TimeSpan WaitLimit = Until.Limit;

    private readonly TemporaryDirectory _home = new();
    private Task<GridProcesses>? _started;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        if (_started is { IsCompletedSuccessfully: true })
            await (await _started).DisposeAsync();
        _home.Dispose();
    }

    /// <summary>Returns the cluster once every shard has a primary.</summary>
    internal Task<GridProcesses> StartedAsync() => _started ??= GridProcesses.StartAsync(
        _home.Sub("grid"),
        1,
        [$"--Grid:ShardCount={Shards}", "--Grid:Replicas=0", $"--Admin:Token={Token}", "--Admin:DataAccess=Write"],
        static cluster => cluster.UntilAsync("every shard has a primary", WaitLimit, static status => GridProcesses.IsWhole(status, copies: 1)));
}
