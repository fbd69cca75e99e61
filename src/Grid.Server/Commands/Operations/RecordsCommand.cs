using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Client.Security;
using Grid.Server.Configuration;
using Grid.Silo.Metadata.Consensus;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Grid.Server.Commands.Operations;

/// <summary><c>grid records</c>: migrates or recovers the cluster metadata (membership and shard records).</summary>
internal static class RecordsCommand
{
    /// <summary>The maximum number of redirects to a silo with newer metadata.</summary>
    private const int HopsMax = 4;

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
            (HostPort at, RenewalReport plan) = await AskFirstAsync(silos, new RenewalRequest(settings.Silo.ClusterId, Accept: false), time, security, cancellation);
            int lost = plan.Keepers!.Keepers.Count - VoterStatus.CountVoting(plan.Keepers);
            await Console.Out.WriteLineAsync(Describe(plan, at));
            if (!parsed.GetValue(yes) && !AcceptLossCommand.Confirms(string.Create(CultureInfo.InvariantCulture,
                $"Renew the metadata? Type the number of voters to remove, {lost}, to continue: "), lost))
                throw new CommandException(ExitCode.No, "nothing was done.");
            await AskFirstAsync([at], new RenewalRequest(settings.Silo.ClusterId, Accept: true), time, security, cancellation);
            await Console.Out.WriteLineAsync(
                $"{at} now stores the cluster metadata. Waiting silos will join and replicate it. See 'grid status'.");
            return ExitCode.Done;
        });
        return renew;
    }

    /// <summary>Describes the consequences of a renewal.</summary>
    internal static string Describe(RenewalReport plan, HostPort at)
    {
        IReadOnlyList<RecordKeeper> voters = plan.Keepers!.Keepers;
        string[] away = [.. voters.Where(static voter => voter.State == VoterStatus.Away).Select(static voter => voter.Address)];
        return string.Join(Environment.NewLine, [
            string.Create(CultureInfo.InvariantCulture,
                $"{VoterStatus.CountVoting(plan.Keepers)} of the {voters.Count} metadata voters can vote, and {plan.Keepers.Majority} " +
                $"are required: {string.Join(", ", voters.Select(static voter => $"{voter.Address} {VoterStatus.Word(voter)}"))}."),
            string.Create(CultureInfo.InvariantCulture,
                $"{at} would renew the metadata with {(plan.Records == 0 ? "no records" : $"the {plan.Records:N0} remaining records")}, " +
                $"and running silos would write back the records they know. " +
                $"{(plan.Records == 0 ? "Shards whose primaries are also lost then need 'grid shard accept-loss'" : "A shard whose newest record is lost may resume from an older copy")}."),
            .. away.Length == 0 ? (string[])[] : [
                $"Make sure that {string.Join(" and ", away)} {(away.Length == 1 ? "has" : "have")} stopped. Silos that are only " +
                $"partitioned would continue as a second cluster, and writes acknowledged by either side may be lost when the partition " +
                $"heals."],
        ]);
    }

    private static IEnumerable<HostPort> SilosOf(ServerSettings settings, string[] named)
    {
        if (named.Length == 0)
            named = settings.Silos.Count > 0 ? [.. settings.Silos] : [new HostPort(settings.Address.ToString(), settings.Silo.SiloPort).ToString()];
        return named.Select(static silo => HostPort.Parse(silo, ConnectionText.SiloPort) ??
            throw new CommandException(ExitCode.Usage, $"--silo {silo}: expected HOST:PORT of a silo port, for example 127.0.0.1:11111."));
    }

    /// <summary>Sends the request to the first silo that responds, and follows its redirects.</summary>
    private static async Task<(HostPort At, RenewalReport Report)> AskFirstAsync(HostPort[] silos, RenewalRequest request, TimeSpan time, ClusterSecurity security, CancellationToken cancellation)
    {
        string? problem = null;
        Queue<HostPort> left = new(silos);
        for (int hops = 0; left.TryDequeue(out HostPort at);)
        {
            try
            {
                RenewalReport report = await AskAsync(at, request, time, security, cancellation);
                if (report.Obstacle is { } obstacle)
                    throw new CommandException(ExitCode.Failed, $"cannot renew the metadata: {obstacle}.");
                if (report.Better is null)
                    return (at, report);
                if (hops++ < HopsMax && HostPort.Parse(report.Better, ConnectionText.SiloPort) is { } better)
                    left = new Queue<HostPort>([better, .. left]);
            }
            catch (IOException silence)
            {
                problem ??= $"{at} did not respond: {silence.Message.TrimEnd('.')}";
            }
        }

        throw new CommandException(ExitCode.Unreachable,
            $"no silo with embedded cluster metadata responded ({problem ?? "none reported having the metadata"}). Specify the silo port " +
            $"of a running silo with --silo HOST:PORT.");
    }

    private static async Task<RenewalReport> AskAsync(HostPort at, RenewalRequest request, TimeSpan time, ClusterSecurity security, CancellationToken cancellation)
    {
        using VoterLink link = new(at) { Connector = VoterConnector.ForCommand(security) };
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(time);
        try
        {
            byte[] answer = await link.CallAsync(VoterFrameKind.Renewal, frame => frame.Write(JsonSerializer.SerializeToUtf8Bytes(request, RegisterJson.Default.RenewalRequest)), deadline.Token);
            return JsonSerializer.Deserialize(answer, RegisterJson.Default.RenewalReport) ?? throw new IOException("the response is empty");
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new IOException($"no response within {time.TotalSeconds:0.#} s");
        }
    }
}
