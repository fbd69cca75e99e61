using System.Globalization;
using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Consensus;

namespace Grid.Silo.Operators;

/// <summary>The operator's side of a <see cref="RecordsRenewal"/>, for the <c>grid</c> command and for <see cref="GridRecovery"/>.</summary>
/// <param name="clusterId">The configured cluster ID.</param>
/// <param name="timeout">The timeout for each response.</param>
/// <param name="call">Sends a request to a silo and returns its response. Throws <see cref="IOException"/> if the connection fails.</param>
internal sealed class RenewalClient(string clusterId, TimeSpan timeout, Func<HostPort, byte[], CancellationToken, Task<byte[]>> call)
{
    /// <summary>The maximum number of redirects to a silo with newer metadata.</summary>
    private const int MaxRedirects = 4;

    /// <summary>Sends a request on a new connection to a silo port.</summary>
    public static async Task<byte[]> CallAsync(HostPort silo, byte[] request, VoterConnector connector, CancellationToken cancellation)
    {
        using VoterLink link = new(silo) { Connector = connector };
        return await link.CallAsync(VoterFrameKind.Renewal, frame => frame.Write(request), cancellation).ConfigureAwait(false);
    }

    /// <summary>Describes the consequences of a renewal, with one paragraph on each line.</summary>
    public static string Describe(RenewalReport plan, HostPort at)
    {
        RecordsStatus voters = plan.Keepers!;
        string states = string.Join(", ", voters.Keepers.Select(static voter => $"{voter.Address} {VoterStates.Word(voter)}"));
        string records = plan.Records == 0
            ? "no records"
            : string.Create(CultureInfo.InvariantCulture, $"the {plan.Records:N0} remaining records");
        string risk = plan.Records == 0
            ? "Shards whose primaries are also lost then need 'grid shard accept-loss'"
            : "A shard whose newest record is lost may resume from an older copy";
        List<string> lines =
        [
            $"{VoterStates.CountVoting(voters)} of the {voters.Keepers.Count} metadata voters can vote, " +
                $"and {voters.Majority} are required: {states}.",
            $"{at} would renew the metadata with {records}, and running silos would write back the records they know. {risk}.",
        ];
        string[] away = [.. voters.Keepers.Where(static voter => voter.State == VoterStates.Away).Select(static voter => voter.Address)];
        if (away.Length > 0)
        {
            lines.Add($"Make sure that {string.Join(" and ", away)} {(away.Length == 1 ? "has" : "have")} stopped. Silos that are only " +
                "partitioned would continue as a second cluster, and writes acknowledged by either side may be lost when the partition heals.");
        }

        return string.Join(Environment.NewLine, lines);
    }

    /// <summary>Asks the first silo that responds for a preview, and follows its redirects. Changes nothing.</summary>
    /// <returns>The silo that would renew the metadata and its report, or the first report with an obstacle.</returns>
    /// <exception cref="GridUnavailableException">No silo responded.</exception>
    public async Task<(HostPort At, RenewalReport Report)> PlanAsync(IEnumerable<HostPort> silos, CancellationToken cancellation)
    {
        string? problem = null;
        Queue<HostPort> left = new(silos);
        for (int redirects = 0; left.TryDequeue(out HostPort at);)
        {
            try
            {
                RenewalReport report = await AskAsync(at, accept: false, cancellation).ConfigureAwait(false);
                if (report.Better is null)
                    return (at, report);
                if (redirects++ < MaxRedirects && HostPort.Parse(report.Better, ConnectionText.SiloPort) is { } better)
                    left = new Queue<HostPort>([better, .. left]);
            }
            catch (IOException silence)
            {
                problem ??= $"{at} did not respond: {silence.Message.TrimEnd('.')}";
            }
        }

        throw new GridUnavailableException(
            $"No silo with embedded cluster metadata responded ({problem ?? "none reported having the metadata"}).");
    }

    /// <summary>Renews the metadata on the silo that <see cref="PlanAsync"/> returned. If the response is lost, asks for the outcome.</summary>
    /// <returns>Null on success; otherwise, the reason why nothing was changed.</returns>
    /// <exception cref="GridIndeterminateException">The outcome is unknown.</exception>
    public async Task<string?> RenewAsync(HostPort at, CancellationToken cancellation)
    {
        try
        {
            RenewalReport report = await AskAsync(at, accept: true, cancellation).ConfigureAwait(false);
            return report.Better is { } better ? $"silo {better} now has newer metadata; try again" : report.Obstacle;
        }
        catch (IOException silence)
        {
            if (await HasQuorumAsync(at, cancellation).ConfigureAwait(false))
                return null;
            throw new GridIndeterminateException(
                $"The metadata may or may not have been renewed, because {at} did not respond: {silence.Message.TrimEnd('.')}. " +
                "Try again; a renewal does nothing while a quorum responds.",
                silence);
        }
    }

    private async Task<bool> HasQuorumAsync(HostPort at, CancellationToken cancellation)
    {
        try
        {
            RenewalReport report = await AskAsync(at, accept: false, cancellation).ConfigureAwait(false);
            return report.Keepers is { } voters && VoterStates.CountVoting(voters) >= voters.Majority;
        }
        catch (IOException)
        {
            return false;
        }
    }

    private async Task<RenewalReport> AskAsync(HostPort at, bool accept, CancellationToken cancellation)
    {
        byte[] request = JsonSerializer.SerializeToUtf8Bytes(new RenewalRequest(clusterId, accept), RegisterJson.Default.RenewalRequest);
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(timeout);
        try
        {
            byte[] answer = await call(at, request, deadline.Token).ConfigureAwait(false);
            return JsonSerializer.Deserialize(answer, RegisterJson.Default.RenewalReport) ?? throw new IOException("the response is empty");
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new IOException($"no response within {timeout.TotalSeconds:0.#} s");
        }
        catch (TimeoutException late)
        {
            throw new IOException(late.Message, late);
        }
    }
}
