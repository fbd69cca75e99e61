using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using Grid.Client.Hosting;
using Grid.Replication.Consensus;
using Microsoft.Extensions.Logging;

namespace Grid.Consensus;

/// <summary>Finds the cluster's voters when a silo starts, or bootstraps the cluster.</summary>
/// <remarks>
/// Only the first configured silo bootstraps, and only after a majority of the configured silos report that they know no cluster. This
/// prevents a silo that lost its state from creating a second cluster. A silo with no configured peers asks the silos that its previous
/// process knew. Before it bootstraps, a silo also leaves a running cluster time to contact it (<c>VoterSupervisor</c>). If the only
/// seed is a DNS name, no silo is the first, and a <see cref="BootstrapElection"/> decides.
/// </remarks>
internal sealed partial class ClusterSearch(
    RegisterSettings settings,
    VoterPeers peers,
    RememberedSilos remembered,
    BootstrapElection? election,
    Func<VoterHandshake> ownHandshake,
    ILogger logger)
{
    private const int MaxCallers = 1024;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan RejectionLogPeriod = TimeSpan.FromSeconds(10);

    /// <summary>Four periods of the probes that running silos send to a missing first seed.</summary>
    private static readonly TimeSpan ListenTime = TimeSpan.FromSeconds(1);

    /// <summary>How long an invitation waits for silent seeds, whose responses take precedence.</summary>
    private static readonly TimeSpan SeedResponseTime = TimeSpan.FromSeconds(3);

    private readonly HostLookup _lookup = new(settings.Resolve);
    private readonly ConcurrentDictionary<string, VoterHandshake> _callers = new();
    private readonly Dictionary<Guid, VoterSet> _received = [];
    private volatile bool _isIsolated;
    private TimeSpan _logsAt = Stopwatch.GetElapsedTime(0) + TimeSpan.FromSeconds(3);

    /// <summary>The reason why the search is taking long, or null during the first seconds.</summary>
    public string? Waiting { get; private set; }

    /// <summary>
    /// True while the silo contacts no other silo: its data directory was last used at another address, its configuration names no other
    /// silo, and none has contacted it. The directory may be a copy that is not meant to join the silos that it remembers.
    /// </summary>
    public bool IsIsolated => _isIsolated;

    /// <summary>Whether <see cref="Waiting"/> reports a cluster without a quorum, which a renewal can resolve.</summary>
    public bool WaitsForQuorum { get; private set; }

    /// <summary>The election, or null if the seeds determine the silo that bootstraps.</summary>
    public BootstrapElection? Election => election;

    /// <inheritdoc cref="VoterHandshake.Seeds"/>
    public string[] Seeds { get; private set; } = [.. settings.Silos.Select(static seed => seed.ToString())];

    /// <inheritdoc cref="VoterHandshake.SeedAddresses"/>
    public string[] Resolved { get; private set; } = [];

    private static long NowMs => (long)Stopwatch.GetElapsedTime(0).TotalMilliseconds;

    /// <summary>Records the handshake of a silo with matching settings. Unlike the other methods, it can be called at any time.</summary>
    public void OnHandshake(VoterHandshake other)
    {
        if (other.Set is not null && _callers.Count < MaxCallers)
            _callers[other.Voter.Address] = other;
        if (Election is not null && (other.Set is null || ClusterChoice.IsInvitation(ownHandshake(), other, isAlone: false)))
            Election.OnContact(other.Voter.Address, NowMs);
    }

    /// <summary>
    /// Forgets a cluster whose voters have been removed or replaced since this silo found it. Any remaining member reports it again.
    /// </summary>
    public async Task ForgetIfStoppedAsync(VoterSet found, CancellationToken cancellation)
    {
        if (Election is null || await ResolveSeedsAsync(cancellation).ConfigureAwait(false) is not { Failure: null } seeds)
            return;
        foreach (Voter voter in found.Voters)
        {
            IPEndPoint address = IPEndPoint.Parse(voter.Address);
            if (!seeds.Others.Contains(address))
                continue;
            Guid? listening = await peers.IdentifyAsync(AddressOf(address), cancellation).ConfigureAwait(false);
            if (listening is null ? !await ClosedPorts.IsVacantAsync(address, cancellation).ConfigureAwait(false) : listening == voter.Id)
                return;
        }

        _received.Remove(found.Cluster);
    }

    /// <summary>Looks up the seeds, and updates <see cref="Resolved"/>.</summary>
    public async Task<SeedAddresses> ResolveSeedsAsync(CancellationToken cancellation)
    {
        SeedAddresses seeds = await SeedAddresses.ResolveAsync(settings, _lookup, cancellation).ConfigureAwait(false);
        IEnumerable<IPEndPoint> all = seeds.IsListed || settings.Silos.Count == 0 ? seeds.Others.Append(settings.Address) : seeds.Others;
        Resolved = [.. all.Select(static seed => seed.ToString())];
        return seeds;
    }

    /// <summary>Searches until a cluster is found or bootstrapped.</summary>
    /// <returns>The newest voter set that any silo knows.</returns>
    public async Task<VoterSet> RunAsync(VoterHost own, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            if (await RunRoundAsync(own, began, cancellation).ConfigureAwait(false) is { } found)
                return found;
            await Task.Delay(Pause, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Waits before contacting the voters of a found cluster again.</summary>
    public async Task PauseAsync(VoterSet found, CancellationToken cancellation)
    {
        if (IsLogDue())
        {
            string voters = string.Join(", ", found.Voters.Select(static voter => voter.Address));
            Waiting = $"its metadata is stored by {voters}, and no quorum of these voters is reachable with its state intact";
            WaitsForQuorum = true;
            LogNoMajority(voters, settings.Address);
        }

        await Task.Delay(Pause, cancellation).ConfigureAwait(false);
    }

    /// <returns>Null if the search must continue.</returns>
    private async Task<VoterSet?> RunRoundAsync(VoterHost own, long began, CancellationToken cancellation)
    {
        SeedAddresses seeds = await ResolveSeedsAsync(cancellation).ConfigureAwait(false);
        Seeds = [.. settings.Silos.Select(static seed => seed.ToString()).Union(seeds.Others.Select(static seed => seed.ToString()))];
        remembered.IsNeeded = seeds.Silos == 1;
        AcceptInvitations(seeds);
        string? former = seeds.Silos == 1 && _received.Count == 0 ? FormerAddress(own) : null;
        _isIsolated = former is not null;
        if (former is not null)
            return KeepWaiting(WhyIsolated(former));

        List<IPEndPoint> asked = seeds.Others;
        if (Election is not null)
            asked = BeginRound(Election, seeds.IsFirst && !settings.IsDataless ? [.. asked, settings.Address] : asked);
        VoterHandshake?[] handshakes =
            await Task.WhenAll(asked.Select(silo => peers.HandshakeAsync(AddressOf(silo), cancellation))).ConfigureAwait(false);
        VoterHandshake[] responses = [.. handshakes.Where((_, index) => seeds.Others.Contains(asked[index])).OfType<VoterHandshake>()];
        VoterHandshake[] matching = Array.FindAll(responses, settings.Matches);
        VoterHandshake self = ownHandshake();
        CheckSeeds(self, seeds, responses);
        AcceptInvitations(seeds);
        Array.ForEach([self, .. matching], Record);

        Guid[] candidates = ClusterChoice.FindCandidates(self, matching, _received.Keys);
        if (candidates.Length > 1)
            return KeepWaiting(DescribeClusters(candidates.Select(cluster => _received[cluster])));
        if (candidates is [var chosen])
        {
            bool isCertain = responses.Length == seeds.Others.Count || matching.Append(self).Any(silo => silo.Set?.Cluster == chosen);
            return isCertain || Stopwatch.GetElapsedTime(began) >= SeedResponseTime ? _received[chosen] : null;
        }

        if (await FindObstacleAsync(seeds, asked, handshakes, cancellation).ConfigureAwait(false) is { } obstacle)
            return KeepWaiting(seeds.Failure is { } failure ? $"{failure}, and {obstacle}" : obstacle);
        AcceptInvitations(seeds);
        bool hasListened = settings.HasAnyPort || remembered.WasAlone || Stopwatch.GetElapsedTime(began) >= ListenTime;
        return hasListened && _received.Count == 0 ? await BootstrapAsync(own).ConfigureAwait(false) : null;
    }

    /// <summary>Returns the reason why this silo must not bootstrap after a round that found no cluster, or null.</summary>
    private async Task<string?> FindObstacleAsync(
        SeedAddresses seeds, List<IPEndPoint> asked, VoterHandshake?[] handshakes, CancellationToken cancellation)
    {
        string[] gateways = [.. asked.Select(DescribeGateway).OfType<string>()];
        if (gateways.Length > 0 && gateways.Length == seeds.Silos - 1 && !seeds.IsFirst)
            throw new OrleansConfigurationException($"This silo cannot find its cluster: {WhyWrongPorts(gateways)}.");

        int missing = (seeds.Silos / 2) - handshakes.Count(silo => silo is { SupersededBy: null } && settings.Matches(silo));
        bool isConfirmed = !settings.IsDataless && (Election is null
            ? seeds.IsFirst && missing <= 0
            : await EndRoundAsync(Election, seeds, asked, handshakes, cancellation).ConfigureAwait(false));
        HostPort? silent = isConfirmed ? await AskRememberedAsync(cancellation).ConfigureAwait(false) : null;
        if (isConfirmed && silent is null)
            return null;
        string obstacle = gateways.Length > 0 ? WhyWrongPorts(gateways) : WhyNot(seeds.IsFirst, missing, silent);
        VoterHandshake? foreign = Array.Find(handshakes, silo => silo is not null && !settings.Matches(silo));
        return foreign is null ? obstacle : $"{obstacle}. {DescribeMismatch(foreign)}";
    }

    private void AcceptInvitations(SeedAddresses seeds)
    {
        foreach (string address in _callers.Keys)
        {
            bool isAlone = seeds.Silos == 1 && Election is null;
            if (_callers.TryRemove(address, out VoterHandshake? caller) && ClusterChoice.IsInvitation(ownHandshake(), caller, isAlone))
                Record(caller);
        }
    }

    private void Record(VoterHandshake silo)
    {
        if (silo is { Set: { } set, SupersededBy: null } && set.Number > (_received.GetValueOrDefault(set.Cluster)?.Number ?? 0))
            _received[set.Cluster] = set;
    }

    private VoterSet? KeepWaiting(string reason)
    {
        if (IsLogDue())
            LogWaiting(Waiting = reason);
        return null;
    }

    private static List<IPEndPoint> BeginRound(BootstrapElection election, List<IPEndPoint> listed) =>
        [.. election.BeginRound([.. listed.Select(static silo => silo.ToString())], NowMs).Select(IPEndPoint.Parse)];

    private async Task<bool> EndRoundAsync(
        BootstrapElection election,
        SeedAddresses seeds,
        List<IPEndPoint> asked,
        VoterHandshake?[] handshakes,
        CancellationToken cancellation)
    {
        bool[] isVacant = await Task.WhenAll(asked.Zip(handshakes, (silo, handshake) => handshake is null
            ? IsVacantAsync(silo, cancellation)
            : Task.FromResult(!settings.Matches(handshake)))).ConfigureAwait(false);
        Dictionary<string, ElectionState> responses = asked.Zip(handshakes)
            .Where(silo => silo.Second is { SupersededBy: null } handshake && settings.Matches(handshake))
            .ToDictionary(static silo => silo.First.ToString(), static silo => silo.Second!.Election ?? ElectionState.None);
        string[] vacant = [.. asked.Where((_, index) => isVacant[index]).Select(static silo => silo.ToString())];
        return election.EndRound(responses, vacant, hasLookupFailed: seeds.Failure is not null);
    }

    /// <summary>With two address families, a name lists each silo twice, and the address of this silo's family stands for both.</summary>
    private async Task<bool> IsVacantAsync(IPEndPoint silo, CancellationToken cancellation) =>
        silo.AddressFamily != settings.Address.AddressFamily || await ClosedPorts.IsVacantAsync(silo, cancellation).ConfigureAwait(false);

    /// <summary>The voter's previous address if it has changed and the voter would contact others; otherwise null.</summary>
    private string? FormerAddress(VoterHost own) =>
        own.Set is { } set && (set.Voters.Length > 1 || own.StartedHalted) && set.Find(own.Id) is { } self && self.Address != settings.Address.ToString()
            ? self.Address
            : null;

    private static HostPort AddressOf(IPEndPoint silo) => new(silo.Address.ToString(), silo.Port);

    /// <summary>Names the silo port for a configured endpoint that is a gateway. Returns null for any other endpoint.</summary>
    private string? DescribeGateway(IPEndPoint listed)
    {
        bool isOwn = listed.Address.Equals(settings.Address.Address) && listed.Port == settings.GatewayPort;
        int? siloPort = isOwn ? settings.Address.Port : peers.FindSiloPortBehind(AddressOf(listed));
        return siloPort is null ? null : $"{listed} is the gateway port of the silo whose silo port is {siloPort}";
    }

    private static string WhyWrongPorts(string[] gateways) =>
        $"{string.Join(", and ", gateways)}. A silo needs silo ports in Clustering:Silos or ConnectionStrings:grid. A connection string " +
        "for both silos and clients has the form 'silos=host:11111;gateways=host:30000'";

    private static string WhyIsolated(string former) =>
        $"this silo's data directory belonged to the silo at {former} in a cluster of several silos, and Clustering:Silos names none of " +
        "them. If the silo has moved, add one of them to Clustering:Silos. If the directory is a copy, start with an empty one and use " +
        "'grid backup' and 'grid restore'. If that cluster is gone, run 'grid records renew'";

    private string WhyNot(bool isFirst, int missing, HostPort? silent) => silent is { } silo
        ? $"silo {silo} from this silo's previous cluster does not respond and is not known to have stopped. Start it, or repair the " +
            $"network. If it has stopped for good, delete {remembered.Place}"
        : settings.IsDataless
            ? "this silo has Grid:HoldsData=false, so it never bootstraps one. Start the silos that hold data, and use them as seeds"
        : Election is not null ? Election.Obstacle
        : isFirst
            ? $"{missing} more of the seed silos {string.Join(", ", settings.Silos)} must confirm that they know no cluster before this silo bootstraps one"
            : $"the first seed silo, {settings.Silos[0]}, bootstraps it on startup. Start that silo, or list a running silo of the " +
                "cluster in Clustering:Silos or ConnectionStrings:grid; a silo that uses another metadata store does not respond";

    /// <summary>Contacts the silos that were members when this silo last ran.</summary>
    /// <returns>A silo that may know the cluster but does not respond, or null if there is none.</returns>
    private async Task<HostPort?> AskRememberedAsync(CancellationToken cancellation)
    {
        foreach (HostPort silo in remembered.Read())
        {
            if (await peers.HandshakeAsync(silo, cancellation).ConfigureAwait(false) is { } handshake)
            {
                if (settings.Matches(handshake))
                    Record(handshake);
            }
            else if (!IPEndPoint.TryParse(silo.ToString(), out IPEndPoint? endpoint)
                || !await ClosedPorts.IsVacantAsync(endpoint, cancellation).ConfigureAwait(false))
            {
                return silo;
            }
        }

        return null;
    }

    private async Task<VoterSet> BootstrapAsync(VoterHost own)
    {
        VoterSet first = VoterSet.First(Guid.NewGuid(), new Voter(own.Id, settings.Address.ToString(), settings.Zone));
        VoterAnswer answer = await own.AskAsync(own.Id, first.Cluster, 0, new InstallRequest(new Succession(first, []))).ConfigureAwait(false);
        if (answer is not TakenAnswer)
            throw new IOException($"Failed to bootstrap the cluster: {own.Trouble ?? "the local voter rejected the initial metadata"}.");
        LogBootstrapped(settings.ClusterId);
        return first;
    }

    /// <summary>Fails if most seeds belong to another cluster. A few of them may only have addresses that were reused.</summary>
    private void CheckSeeds(VoterHandshake self, SeedAddresses seeds, VoterHandshake[] responses)
    {
        VoterHandshake[] matching = Array.FindAll(responses, settings.Matches);
        if (Election is null && matching.Length == 0 && 2 * responses.Length > seeds.Count)
            throw new OrleansConfigurationException($"{DescribeMismatch(responses[0])}.");
        if (ClusterChoice.FindContradiction(self, matching, seeds.Count) is { } other)
            throw new OrleansConfigurationException($"This silo cannot join its seeds: {DescribeClusters([self.Set!, other.Set!])}.");
    }

    private string DescribeClusters(IEnumerable<VoterSet> clusters) =>
        $"there are several clusters named '{settings.ClusterId}', each with its own metadata: {string.Join("; ", clusters)}. List the " +
        "silos of only one cluster (Clustering:Silos), or give each its own Grid:Installation";

    private string DescribeMismatch(VoterHandshake other) => settings.HasSameIds(other)
        ? $"The silo at {other.Voter.Address} belongs to installation '{other.Installation}', but this silo belongs to " +
            $"'{settings.Installation}' (Grid:Installation)"
        : $"The silo at {other.Voter.Address} belongs to cluster '{other.ClusterId}' of service '{other.ServiceId}', but this silo " +
            $"belongs to '{settings.ClusterId}' of '{settings.ServiceId}' (Silo:ClusterId, Silo:ServiceId). Both IDs must match";

    private bool IsLogDue()
    {
        if (Stopwatch.GetElapsedTime(0) < _logsAt)
            return false;
        _logsAt = Stopwatch.GetElapsedTime(0) + RejectionLogPeriod;
        return true;
    }

    [LoggerMessage(EventId = 2212, Level = LogLevel.Information, Message = "Bootstrapped cluster '{Cluster}'")]
    private partial void LogBootstrapped(string cluster);

    [LoggerMessage(EventId = 2213, Level = LogLevel.Warning, Message = "The cluster has not been found yet: {Why}")]
    private partial void LogWaiting(string why);

    [LoggerMessage(EventId = 2214, Level = LogLevel.Warning,
        Message = "The cluster metadata is stored by {Voters}, and no quorum of these voters is reachable with its state intact. Start the missing silos. If too many have permanently lost their state, run 'grid records renew --silo {Here}' to rebuild the metadata from what remains, or use the admin page or GridRecovery on a running silo")]
    private partial void LogNoMajority(string voters, IPEndPoint here);
}
