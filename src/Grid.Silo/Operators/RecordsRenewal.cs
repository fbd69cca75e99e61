using System.Text.Json;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Client.Security;
using Grid.Consensus;
using Grid.Replication.Consensus;
using Grid.Silo.Metadata;
using Grid.Silo.Metadata.Consensus;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Operators;

/// <summary>
/// Rebuilds the cluster metadata, for an operator or a cache, after a majority of the voters has lost its state. One silo
/// becomes the only voter and starts with what the others still have. Running silos restore the rest, and more voters are added as usual.
/// </summary>
/// <remarks>The operator's tool calls this on the silo port, where even a silo that has not joined responds.</remarks>
internal sealed partial class RecordsRenewal(RegisterNode node, VoterStatus voters, IServiceProvider services, ILogger<RecordsRenewal> logger) : IDisposable
{
    /// <summary>
    /// The number of consecutive checks that must find no quorum. A silo that misses one may only be busy, and renewing alongside a live
    /// quorum would split the cluster.
    /// </summary>
    private const int RequiredPolls = 3;

    private static readonly TimeSpan PollDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    /// <summary>How long running silos have to restore a completely lost membership table before others may join.</summary>
    private static readonly TimeSpan WriteBackTime = TimeSpan.FromSeconds(20);

    private readonly SemaphoreSlim _lock = new(1);

    /// <summary>Handles a request from the operator's tool.</summary>
    public async Task<byte[]> AnswerAsync(byte[] contents)
    {
        RenewalRequest? request = JsonSerializer.Deserialize(contents, RegisterJson.Default.RenewalRequest);
        await _lock.WaitAsync().ConfigureAwait(false);
        try
        {
            RenewalReport report = request?.ClusterId == node.Settings.ClusterId
                ? await RunAsync(request.Accept).ConfigureAwait(false)
                : new RenewalReport { Obstacle = $"the silo belongs to cluster '{node.Settings.ClusterId}', not to '{request?.ClusterId}'" };
            return JsonSerializer.SerializeToUtf8Bytes(report, RegisterJson.Default.RenewalReport);
        }
        finally
        {
            _lock.Release();
        }
    }

    /// <summary>Renews the metadata of a cache on this silo. The caller has established that it has no quorum.</summary>
    /// <param name="last">The newest voter set.</param>
    /// <param name="members">The responding silos of this cluster.</param>
    /// <param name="isLost">Returns whether a member is declared dead by the renewal.</param>
    /// <param name="minRenewals">The lowest acceptable <see cref="VoterSet.Renewals"/> of the new set.</param>
    /// <returns>Null on success; otherwise, the reason for the failure.</returns>
    public async Task<string?> RenewCacheAsync(VoterSet last, VoterHandshake[] members, Func<SiloAddress, bool> isLost, long minRenewals)
    {
        await _lock.WaitAsync().ConfigureAwait(false);
        try
        {
            if (node.NewestSet?.Number > last.Number)
                return "it has been renewed meanwhile";
            long newest = members.Max(static silo => silo.VotesIn);
            List<Register> left = [.. await CopyAsync(last, members.Where(silo => newest > 0 && silo.VotesIn == newest)).ConfigureAwait(false)];
            bool awaitsWriteBack = left.Count == 0 && services.GetRequiredService<ClusterBootstrap>().Known is not null;
            ClusterMembershipSnapshot view = services.GetRequiredService<IClusterMembershipService>().CurrentSnapshot;
            RenewedMembership.Apply(left, node, view, isLost, services.GetRequiredService<TimeProvider>().GetUtcNow().UtcDateTime);
            return await BeginAsync(last, left, "The cache", awaitsWriteBack, minRenewals).ConfigureAwait(false);
        }
        finally
        {
            _lock.Release();
        }
    }

    public void Dispose() => _lock.Dispose();

    private async Task<RenewalReport> RunAsync(bool accept)
    {
        if (await FindVoterOfOriginalAsync().ConfigureAwait(false) is { } running)
        {
            return new RenewalReport
            {
                Obstacle = $"this silo's data directory was moved or copied from a cluster that still runs at {running.Address}. " +
                    "Stop that cluster, or add one of its silos to Clustering:Silos to join it",
            };
        }

        List<Register> left = [];
        for (int poll = 1; ; poll++)
        {
            (RenewalReport report, VoterSet? last, Register[] found) = await ExamineAsync().ConfigureAwait(false);
            if (report.Better is not null || (last is not null && report.Obstacle is not null))
                return report;

            // Accumulate the results, because a silo that is busy now may have responded earlier. The newest value of each record wins.
            left.AddRange(found);
            if (poll == RequiredPolls)
            {
                report = report with { Records = left.Select(static register => register.Key).Distinct().Count() };
                if (!accept || last is null)
                    return report;
                return report with { Obstacle = await BeginAsync(last, left, "An operator", left.Count == 0).ConfigureAwait(false) };
            }

            await Task.Delay(PollDelay).ConfigureAwait(false);
        }
    }

    /// <summary>Polls the reachable silos and their state.</summary>
    /// <returns>The report for the operator, the newest known voter set, and its surviving records.</returns>
    private async Task<(RenewalReport Report, VoterSet? Last, Register[] Left)> ExamineAsync()
    {
        VoterHandshake own = node.VoterHandshake;
        (VoterSet? last, VoterHandshake[] silos) = await InspectAsync(own).ConfigureAwait(false);
        if (last is null)
            return (new RenewalReport { Obstacle = "no reachable silo has any metadata, so there is nothing to renew; the first configured silo (Clustering:Silos) bootstraps a new cluster" }, null, []);
        VoterHandshake best = silos
            .OrderByDescending(static silo => silo.VotesIn)
            .ThenBy(static silo => silo.IsDataless)
            .ThenByDescending(silo => silo == own)
            .First();
        if (best != own)
            return (new RenewalReport { Better = best.Voter.Address }, last, []);

        // A set that has handed over decides nothing, however many of its voters answer.
        VoterSet deciding = node.Successor is { } next && next.Number > last.Number ? next : last;
        RecordsStatus status = await voters.AskAsync(deciding, CancellationToken.None).ConfigureAwait(false);
        Register[] left = await CopyAsync(last, silos.Where(silo => silo.VotesIn > 0 && silo.VotesIn == best.VotesIn)).ConfigureAwait(false);
        return (new RenewalReport { Keepers = status, Obstacle = RenewalRules.WhyUnnecessary(status) }, last, left);
    }

    /// <summary>Contacts every silo that may know the voters, until none reports a newer voter set.</summary>
    private async Task<(VoterSet? Last, VoterHandshake[] Silos)> InspectAsync(VoterHandshake own)
    {
        for (VoterSet? last = own.Set; ;)
        {
            VoterHandshake?[] others = await Task.WhenAll(Others(last).Select(other => node.Peers.HandshakeAsync(other, CancellationToken.None))).ConfigureAwait(false);
            VoterHandshake[] silos = [.. others.OfType<VoterHandshake>().Where(node.Settings.Matches).Append(own)
                .Where(silo => silo.Set is { } set && (last is null || set.Cluster == last.Cluster))];
            VoterSet? newest = silos.Select(static silo => silo.Set).MaxBy(static set => set!.Number);
            if (newest?.Number == last?.Number)
                return (last, silos);
            last = newest;
        }
    }

    /// <summary>An isolated silo must not exchange handshakes with the cluster that its directory came from: that would make it join.</summary>
    /// <returns>A voter of that cluster that answers; null if there is none or the silo is not isolated.</returns>
    private async Task<Voter?> FindVoterOfOriginalAsync()
    {
        if (!node.IsIsolated)
            return null;
        Voter?[] running = await Task.WhenAll((node.Voter.Set?.Voters ?? []).Select(async voter =>
            node.Peers.AddressOf(voter) is { } at && await node.Peers.IdentifyAsync(at, CancellationToken.None).ConfigureAwait(false) == voter.Id
                ? voter
                : null)).ConfigureAwait(false);
        return running.OfType<Voter>().FirstOrDefault();
    }

    private HostPort[] Others(VoterSet? set) =>
    [
        .. node.Settings.Silos
            .Concat((set?.Voters ?? []).Select(node.Peers.AddressOf).OfType<HostPort>())
            .Concat(node.Peers.KnownAddresses)
            .Distinct()
            .Where(address => address.ToString() != node.Settings.Address.ToString()),
    ];

    /// <summary>Returns the values accepted by the silos with the newest state.</summary>
    private async Task<Register[]> CopyAsync(VoterSet last, IEnumerable<VoterHandshake> silos)
    {
        VoterAnswer[] answers = await Task.WhenAll(silos.Select(silo =>
            node.Peers.AskAsync(new VoterCall(0, silo.Voter, last with { Number = silo.VotesIn }, new CopyRequest()), CancellationToken.None))).ConfigureAwait(false);
        return [.. answers.OfType<ContentsAnswer>().SelectMany(static answer => answer.Contents)];
    }

    /// <returns>Null on success; otherwise, the reason for the failure.</returns>
    private async Task<string?> BeginAsync(VoterSet last, List<Register> left, string actor, bool awaitsWriteBack, long minRenewals = 0)
    {
        services.GetRequiredService<IAuditLog>().Destroys(IAuditLog.SiloUser, from: null, "renew the cluster metadata");
        VoterSet next = last.Renewed(node.Self, minRenewals);
        Succession begun = Succession.Of(next, left);

        // Starting silos must not see an empty membership table, or they would bootstrap another cluster.
        node.Withheld = awaitsWriteBack ? last : null;
        try
        {
            VoterAnswer answer = await node.Voter.AskAsync(node.Voter.Id, next.Cluster, next.Number, new InstallRequest(begun)).ConfigureAwait(false);
            if (answer is not TakenAnswer)
                return $"this silo did not accept the metadata: {node.Voter.Trouble ?? "other voters have taken over"}";
            LogRenewed(actor, next, begun.Contents.Length);

            // A silo that has not joined yet finds its own voter.
            if (node.Set is not null)
                await node.CompleteAsync(next, CancellationToken.None).ConfigureAwait(false);

            // Make every primary check its record, because the surviving copy may be out of date.
            string renewed = $"{actor.ToLowerInvariant()} renewed the cluster metadata; the silos are restoring what they know";
            services.GetRequiredService<ShardRecordStore>().NoteLost(EventSeverity.Error, null, renewed);
            if (awaitsWriteBack)
                await UntilWrittenBackAsync().ConfigureAwait(false);
        }
        finally
        {
            node.Withheld = null;
        }

        await Task.WhenAll(Others(last).Select(other => node.Peers.HandshakeAsync(other, CancellationToken.None))).ConfigureAwait(false);
        return null;
    }

    private async Task UntilWrittenBackAsync()
    {
        ClusterStateStore state = services.GetRequiredService<ClusterBootstrap>().Store;
        using CancellationTokenSource deadline = new(WriteBackTime);
        try
        {
            while (!(await state.ReadAsync().ConfigureAwait(false)).State.Bootstrapped || await node.ReadAsync(RegisterMembershipTable.Key, deadline.Token).ConfigureAwait(false) is null)
                await Task.Delay(Pause, deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException late)
        {
            LogNotWrittenBack(late);
        }
    }

    [LoggerMessage(EventId = 2306, Level = LogLevel.Warning,
        Message = "{Actor} renewed the cluster metadata with {Records} surviving records: {Set}")]
    private partial void LogRenewed(string actor, VoterSet set, int records);

    [LoggerMessage(EventId = 2307, Level = LogLevel.Warning,
        Message = "No silo restored the cluster state in time; joining silos will use the metadata as it is")]
    private partial void LogNotWrittenBack(Exception late);
}
