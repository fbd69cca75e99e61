using System.CommandLine;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Grid.Server.Configuration;
using Grid.Server.Terminals;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Commands;

/// <summary>The connection options shared by all client commands.</summary>
internal sealed class ConnectOptions
{
    private readonly Option<string?> _config = new("--config")
    {
        Description = "The configuration file of the cluster. Default: silo.json in the current directory, or else next to the executable.",
        HelpName = "FILE",
    };
    private readonly Option<string[]> _gateway = new("--gateway", "-g")
    {
        Description = "A silo's address and client port. Can be repeated. Default: from the configuration, or else 127.0.0.1:30000.",
        HelpName = "HOST:PORT",
    };
    private readonly Option<string?> _cluster = new("--cluster")
    {
        Description = "The cluster ID. Default: the configured ID, or else grid.",
        HelpName = "ID",
    };
    private readonly Option<double> _timeout = new("--timeout")
    {
        Description = "The timeout for connecting and for each operation, in seconds.",
        HelpName = "SECONDS",
    };
    private readonly Option<bool> _verbose = new("--verbose") { Description = "Write the client's warnings to standard error." };

    public ConnectOptions(double timeoutSeconds = 10)
    {
        _timeout.DefaultValueFactory = _ => timeoutSeconds;
        _timeout.Validators.Add(result =>
        {
            if (result.Tokens.Count > 0 && result.GetValue(_timeout) is not (>= 0.1 and <= 3600))
                result.AddError("--timeout must be between 0.1 and 3600 seconds.");
        });
    }

    public void AddTo(Command command)
    {
        command.Add(_config);
        command.Add(_gateway);
        command.Add(_cluster);
        command.Add(_timeout);
        command.Add(_verbose);
    }

    /// <summary>Connects to the cluster.</summary>
    /// <exception cref="CommandException">The cluster is unreachable, or the options are invalid.</exception>
    public async Task<ClusterConnection> OpenAsync(ParseResult parsed, CancellationToken cancellation)
    {
        ServerSettings settings = ServerSettings.Read(ServerConfiguration.Load(parsed.GetValue(_config), Overrides.ForCluster(parsed.GetValue(_cluster))));
        PasswordPrompt.Complete(settings.Security);
        ConnectPlan plan = ConnectPlan.Make(settings, parsed.GetValue(_gateway) ?? [], TimeSpan.FromSeconds(parsed.GetValue(_timeout)), parsed.GetValue(_verbose));
        ClusterConnection cluster = await ClusterConnection.OpenAsync(plan with { Note = Terminal.Note }, cancellation);
        if (ChangingCommands.BulkWriteOf(parsed.CommandResult.Command) is { } kind)
            await AnnounceAsync(cluster, kind, cancellation);
        return cluster;
    }

    private static async Task AnnounceAsync(ClusterConnection cluster, BulkWrite kind, CancellationToken cancellation)
    {
        try
        {
            IBulkWriteGrain audit = cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IBulkWriteGrain>(0);
            await audit.AnnounceBulkWriteAsync(kind).WaitAsync(cluster.Plan.Timeout, cancellation);
        }
        catch (Exception failure) when (failure is not OperationCanceledException)
        {
            // A restore matters more than its entry in the audit log.
            Terminal.Note("warning: the audit log may lack this command, because a silo did not respond.");
        }
    }
}
