using System.Text.Json;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Commands.Init;
using Grid.Server.Configuration;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Rollouts;

/// <summary>The administrator's calls to a running cluster. A failure throws a <see cref="CommandException"/>.</summary>
internal interface IClusterControl : IAsyncDisposable
{
    Task<ClusterStatus> GetStatusAsync();

    /// <summary>Starts to drain the silo with an address.</summary>
    Task DrainAsync(string address);
}

/// <summary>Connects to the gateways at the first call.</summary>
internal sealed class GatewayControl(string settingsFile, CancellationToken cancellation) : IClusterControl
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private ClusterConnection? _connection;

    public async Task<ClusterStatus> GetStatusAsync() => await (await ConnectAsync()).AskStatusAsync(cancellation);

    public async Task DrainAsync(string address)
    {
        if (await (await ConnectAsync()).SetDrainingAsync(address, true) is { } problem)
            throw new CommandException(ExitCode.Failed, $"{problem}.");
    }

    public ValueTask DisposeAsync() => _connection?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async Task<IGridOperatorGrain> ConnectAsync()
    {
        if (_connection is null)
        {
            ServerSettings settings = ServerSettings.Read(ServerConfiguration.Load(settingsFile, Overrides.ForCluster(null)));
            _connection = await ClusterConnection.OpenAsync(ConnectPlan.Make(settings, [], Timeout, verbose: false), cancellation);
        }

        return _connection.Operator;
    }
}

/// <summary>Runs commands in a container, because only the Compose network resolves the names of the silos.</summary>
internal sealed class ComposeControl(Shell shell) : IClusterControl
{
    public async Task<ClusterStatus> GetStatusAsync()
    {
        // The command also fails if a shard has no primary, but then it prints the status.
        string json = await shell.RunAsync("read the cluster's status", $"""
            status=$({StartScripts.ComposeTool} status --json) || [ -n "$status" ]
            printf %s "$status"
            """);
        try
        {
            return JsonSerializer.Deserialize<ClusterStatus>(json, JsonSerializerOptions.Web)!;
        }
        catch (JsonException invalid)
        {
            throw new CommandException(ExitCode.Failed, $"failed to parse the cluster's status: {invalid.Message}", invalid);
        }
    }

    public Task DrainAsync(string address) =>
        shell.RunAsync("drain the silo", $"{StartScripts.ComposeTool} drain {ToolName.Quote(address)} --no-wait");

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;
}
