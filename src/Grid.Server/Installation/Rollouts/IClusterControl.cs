using System.Text.Json;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Configuration;
using Grid.Server.Installation.Hosts;
using Grid.Server.Installation.Programs;
using Grid.Silo.Contracts;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Installation.Rollouts;

/// <summary>The administrator's calls to a running cluster. A failure throws a <see cref="CommandException"/>.</summary>
internal interface IClusterControl : IAsyncDisposable
{
    Task<ClusterStatus> GetStatusAsync();

    /// <summary>Starts to drain the silo with an address. The caller has checked the consequences.</summary>
    Task DrainAsync(string address);

    /// <summary>Adds permissions to a user. A missing user is created, and authenticates with a certificate.</summary>
    Task GrantAsync(string user, string grant);
}

/// <summary>Connects to the gateways at the first call.</summary>
internal sealed class GatewayControl(string settingsFile, Action<string> note, CancellationToken cancellation) : IClusterControl
{
    private const string Advice = "Unless the silos are still starting, check their logs and the firewall.";

    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(30);

    private ClusterConnection? _connection;

    public TimeSpan Timeout { get; init; } = DefaultTimeout;

    public async Task<ClusterStatus> GetStatusAsync() => await (await ConnectAsync()).Operator.AskStatusAsync(cancellation);

    public async Task DrainAsync(string address)
    {
        IGridOperatorGrain grid = (await ConnectAsync()).Operator;
        if (await ForcedCalls.RunAsync(isForced: true, () => grid.SetDrainingAsync(address, true)) is { } problem)
            throw new CommandException(ExitCode.Failed, $"{problem}.");
    }

    public async Task GrantAsync(string user, string grant)
    {
        IUserGrain users = (await ConnectAsync()).Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0);
        UserAnswer answer = (await users.GetUsersAsync()).Any(existing => existing.Name == user)
            ? await users.EditUserAsync(new UserEdit(user) { Granted = [grant] })
            : await users.SetUserAsync(new UserRecord { Name = user, Grants = [grant] }, isNew: true);
        if (answer.Problem is { } problem)
            throw new CommandException(ExitCode.Failed, $"failed to set up the user '{user}': {problem}.");
    }

    public ValueTask DisposeAsync() => _connection?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async Task<ClusterConnection> ConnectAsync()
    {
        if (_connection is null)
        {
            ServerSettings settings = ServerSettings.Read(ServerConfiguration.Load(settingsFile, Overrides.ForCluster(null)));
            ConnectPlan plan = ConnectPlan.Make(settings, [], Timeout, verbose: false) with { Advice = Advice, Note = note };
            _connection = await ClusterConnection.OpenAsync(plan, cancellation);
        }

        return _connection;
    }
}

/// <summary>Runs commands in a container, because only the Compose network resolves the names of the silos.</summary>
internal sealed class ComposeControl(Docker docker) : IClusterControl
{
    public async Task<ClusterStatus> GetStatusAsync()
    {
        // The command also fails if a shard has no primary, but then it prints the status.
        ProgramResult status = await RunAsync("status", "--json");
        string json = status.Output.IsEmpty ? status.Expect("read the cluster's status").Text : status.Text;
        try
        {
            return JsonSerializer.Deserialize<ClusterStatus>(json, JsonSerializerOptions.Web)!;
        }
        catch (JsonException invalid)
        {
            throw new CommandException(ExitCode.Failed, $"failed to parse the cluster's status: {invalid.Message}", invalid);
        }
    }

    /// <summary>Forces the drain, because the rollout has checked it.</summary>
    public async Task DrainAsync(string address) => (await RunAsync("drain", address, "--no-wait", "--force")).Expect("drain the silo");

    public async Task GrantAsync(string user, string grant)
    {
        if ((await RunAsync("user", "grant", user, grant, "--add")).Code != 0)
            (await RunAsync("user", "add", user, grant, "--certificate")).Expect($"set up the user '{user}'");
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    private Task<ProgramResult> RunAsync(params string[] arguments) => docker.RunGridAsync(ClusterFiles.Administrator, arguments);
}
