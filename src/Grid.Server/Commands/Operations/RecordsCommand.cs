using System.CommandLine;
using System.Globalization;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Client.Security;
using Grid.Consensus;
using Grid.Server.Configuration;
using Grid.Silo.Operators;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Grid.Server.Commands.Operations;

/// <summary><c>grid records</c>: migrates or recovers the cluster metadata (membership and shard records).</summary>
internal static class RecordsCommand
{
    public static Command Create() => new("records",
        "Migrate the cluster metadata to another store, or recover it after a permanent loss of quorum.")
    { MoveRecordsCommand.Create(), CreateRenew() };

    private static Command CreateRenew()
    {
        Option<string[]> silo = new("--silo")
        {
            Description = "A silo's address and silo port. Can be repeated. Default: Clustering:Silos, or else the silo in the configuration.",
            HelpName = "HOST:PORT",
        };
        Option<string?> cluster = new("--cluster")
        {
            Description = "The cluster ID. Default: the configured ID, or else grid.",
            HelpName = "ID",
        };
        Option<bool> yes = new("--yes", "-y") { Description = "Skip the confirmation prompt." };
        Option<double> timeout = new("--timeout")
        {
            Description = "The time to wait for each response, in seconds.",
            HelpName = "SECONDS",
            DefaultValueFactory = static _ => 60,
        };
        LayerOptions layers = new();
        Command renew = new("renew",
            "Rebuild the cluster metadata from what remains after a majority of the voters (Clustering:Provider Embedded) have permanently " +
            "lost their state. Does nothing while a quorum responds.")
        { silo, cluster, yes, timeout };
        layers.AddTo(renew);
        renew.SetAction(async (parsed, cancellation) =>
        {
            ServerSettings settings = ServerSettings.Read(layers.Load(parsed, Overrides.ForCluster(parsed.GetValue(cluster)).Select(static pair => (pair.Key, pair.Value))));
            TimeSpan time = TimeSpan.FromSeconds(Math.Clamp(parsed.GetValue(timeout), 0.1, 3600));
            HostPort[] silos = [.. SilosOf(settings, parsed.GetValue(silo) ?? [])];
            ClusterSecurity security = new(Options.Create(settings.Security), NullLogger<ClusterSecurity>.Instance);
            VoterConnector connector = VoterConnector.ForCommand(security);
            RenewalClient client = new(
                settings.Silo.ClusterId, time, (to, request, token) => RenewalClient.CallAsync(to, request, connector, token));
            (HostPort at, RenewalReport plan) = await PlanAsync(client, silos, cancellation);
            Refuse(plan.Obstacle);
            int lost = plan.Keepers!.Keepers.Count - VoterStates.CountVoting(plan.Keepers);
            await Console.Out.WriteLineAsync(RenewalClient.Describe(plan, at), CancellationToken.None);
            if (!parsed.GetValue(yes) && !AcceptLossCommand.Confirms(string.Create(CultureInfo.InvariantCulture,
                $"Renew the metadata? Type the number of voters to remove, {lost}, to continue: "), lost))
                throw new CommandException(ExitCode.No, "nothing was done.");
            Refuse(await client.RenewAsync(at, cancellation));
            await Console.Out.WriteLineAsync(
                $"{at} now stores the cluster metadata. Waiting silos will join and replicate it. See 'grid status'.",
                CancellationToken.None);
            return ExitCode.Done;
        });
        return renew;
    }

    private static IEnumerable<HostPort> SilosOf(ServerSettings settings, string[] named)
    {
        if (named.Length == 0)
            return settings.Host.Seeds.DefaultIfEmpty(new HostPort(settings.Address.ToString(), settings.Silo.SiloPort));
        return named.Select(static silo => HostPort.Parse(silo, ConnectionText.SiloPort) ??
            throw new CommandException(ExitCode.Usage, $"--silo {silo}: expected HOST:PORT of a silo port, for example 127.0.0.1:11111."));
    }

    private static async Task<(HostPort At, RenewalReport Report)> PlanAsync(
        RenewalClient client, HostPort[] silos, CancellationToken cancellation)
    {
        try
        {
            return await client.PlanAsync(silos, cancellation);
        }
        catch (GridUnavailableException silence)
        {
            string problem = char.ToLowerInvariant(silence.Message[0]) + silence.Message[1..];
            throw new CommandException(
                ExitCode.Unreachable, $"{problem} Specify the silo port of a running silo with --silo HOST:PORT.", silence);
        }
    }

    private static void Refuse(string? obstacle)
    {
        if (obstacle is not null)
            throw new CommandException(ExitCode.Failed, $"cannot renew the metadata: {obstacle}.");
    }
}
