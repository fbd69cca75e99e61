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
    RegisterSettings settings, VoterPeers peers, RememberedSilos remembered, BootstrapElection? election, ILogger logger)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan RejectionLogPeriod = TimeSpan.FromSeconds(10);

    /// <summary>Four periods of the probes that running silos send to a missing first seed.</summary>
    private static readonly TimeSpan ListenTime = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<Guid, VoterSet> _received = new();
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

    private static long NowMs => (long)Stopwatch.GetElapsedTime(0).TotalMilliseconds;

    /// <summary>Records that another silo of this cluster exists.</summary>
    public void RecordContact(VoterHandshake other) => Election?.OnContact(other.Voter.Address, NowMs);

    /// <summary>Forgets a cluster whose voters have exited since this silo found it. Any remaining member reports it again.</summary>
    public async Task ForgetIfStoppedAsync(VoterSet found, CancellationToken cancellation)
    {
        if (settings.ServiceName is not { } name)
            return;
        IPAddress[] listed = await settings.TryResolveAsync(name.Host, cancellation).ConfigureAwait(false);
        foreach (IPEndPoint voter in found.Voters.Select(static voter => IPEndPoint.Parse(voter.Address)))
        {
            if (listed.Contains(voter.Address) && !await ClosedPorts.RefusesAsync(voter, cancellation).ConfigureAwait(false))
                return;
        }

        _received.TryRemove(found.Cluster, out _);
    }

    /// <summary>Records the voter set from another silo's handshake.</summary>
    public void RecordHandshake(VoterHandshake other)
    {
        if (other is { Set: { } set, SupersededBy: null })
            _received.AddOrUpdate(set.Cluster, set, (_, known) => known.Number < set.Number ? set : known);
    }

    /// <summary>Searches until a cluster is found or bootstrapped.</summary>
    /// <returns>The newest voter set that any silo knows.</returns>
    public async Task<VoterSet> RunAsync(VoterHost own, CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            (List<IPEndPoint> others, bool isFirst, int silos) = await ResolveAsync(cancellation).ConfigureAwait(false);
            remembered.IsNeeded = silos == 1;
            string? former = silos == 1 && _received.IsEmpty ? FormerAddress(own) : null;
            _isIsolated = former is not null;
            if (_isIsolated)
            {
                if (IsLogDue())
                    LogWaiting(Waiting = WhyIsolated(former!));
                await Task.Delay(Pause, cancellation).ConfigureAwait(false);
                continue;
            }

            if (Election is not null)
                others = BeginRound(Election, isFirst ? [.. others, settings.Address] : others);
            VoterHandshake?[] handshakes = await Task.WhenAll(others.Select(other => peers.HandshakeAsync(AddressOf(other), cancellation))).ConfigureAwait(false);

            // A stale address of a name may have been given to a silo of another cluster.
            foreach (VoterHandshake handshake in handshakes.OfType<VoterHandshake>().Where(other => Election is null || IsOfCluster(other)))
                Check(handshake);
            if (own.Set is { } last)
                _received.AddOrUpdate(last.Cluster, last, (_, known) => known.Number < last.Number ? last : known);
            if (_received.Count > 1)
                throw new OrleansConfigurationException($"There are {_received.Count} clusters named '{settings.ClusterId}', each with its own metadata: {string.Join("; ", _received.Values)}. List the silos of only one cluster (Clustering:Silos), or rename one of them.");
            if (_received.Values.FirstOrDefault() is { } known)
                return known;

            string[] gateways = [.. others.Select(DescribeGateway).OfType<string>()];
            if (gateways.Length > 0 && gateways.Length == silos - 1 && !isFirst)
                throw new OrleansConfigurationException($"This silo cannot find its cluster: {WhyWrongPorts(gateways)}.");

            int withoutCluster = 1 + handshakes.Count(static handshake => handshake is { SupersededBy: null });
            int needed = (silos / 2) + 1;
            bool isConfirmed = Election is null
                ? isFirst && withoutCluster >= needed
                : await EndRoundAsync(Election, others, handshakes, cancellation).ConfigureAwait(false);
            HostPort? silent = isConfirmed ? await AskRememberedAsync(cancellation).ConfigureAwait(false) : null;
            bool isUnopposed = isConfirmed && silent is null && _received.IsEmpty;
            if (isUnopposed && (settings.HasAnyPort || remembered.WasAlone || Stopwatch.GetElapsedTime(began) >= ListenTime))
                return await BootstrapAsync(own).ConfigureAwait(false);
            if (!isUnopposed && _received.IsEmpty && IsLogDue())
                LogWaiting(Waiting = gateways.Length > 0 ? WhyWrongPorts(gateways) : WhyNot(isFirst, needed - withoutCluster, silent));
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

    private static List<IPEndPoint> BeginRound(BootstrapElection election, List<IPEndPoint> listed) =>
        [.. election.BeginRound([.. listed.Select(static silo => silo.ToString())], NowMs).Select(IPEndPoint.Parse)];

    private async Task<bool> EndRoundAsync(
        BootstrapElection election, List<IPEndPoint> asked, VoterHandshake?[] handshakes, CancellationToken cancellation)
    {
        bool[] isVacant = await Task.WhenAll(asked.Zip(handshakes, (silo, handshake) => handshake is null
            ? ClosedPorts.RefusesAsync(silo, cancellation)
            : Task.FromResult(!IsOfCluster(handshake)))).ConfigureAwait(false);
        Dictionary<string, ElectionState> responses = asked.Zip(handshakes)
            .Where(silo => silo.Second is { SupersededBy: null } handshake && IsOfCluster(handshake))
            .ToDictionary(static silo => silo.First.ToString(), static silo => silo.Second!.Election ?? ElectionState.None);
        return election.EndRound(responses, [.. asked.Where((_, index) => isVacant[index]).Select(static silo => silo.ToString())]);
    }

    private bool IsOfCluster(VoterHandshake other) => other.ClusterId == settings.ClusterId && other.ServiceId == settings.ServiceId;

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
        ? $"silo {silo} from this silo's previous cluster does not respond and is not known to have stopped. Wait until it responds, or stop it to start a new cluster; if its machine is permanently gone, delete {remembered.Place}"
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
            if (await peers.HandshakeAsync(silo, cancellation).ConfigureAwait(false) is { } handshake && handshake.ClusterId == settings.ClusterId && handshake.ServiceId == settings.ServiceId)
                RecordHandshake(handshake);
            else if (!peers.IsOpen(silo) && !await ClosedPorts.RefusesAsync(new DnsEndPoint(silo.Host, silo.Port), cancellation).ConfigureAwait(false))
                return silo;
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

    private void Check(VoterHandshake other)
    {
        if (!IsOfCluster(other))
            throw new OrleansConfigurationException($"The silo at {other.Voter.Address} belongs to cluster '{other.ClusterId}' of service '{other.ServiceId}', but this silo belongs to '{settings.ClusterId}' of '{settings.ServiceId}' (Silo:ClusterId, Silo:ServiceId). Both IDs must match.");
        RecordHandshake(other);
    }

    /// <summary>Resolves the other configured silos and determines whether this silo is the first in the list.</summary>
    private async Task<(List<IPEndPoint> Others, bool IsFirst, int Silos)> ResolveAsync(CancellationToken cancellation)
    {
        List<(HostPort Silo, IPAddress[] Addresses)> seeds = [];
        foreach (HostPort silo in settings.Silos)
            seeds.Add((silo, await settings.TryResolveAsync(silo.Host, cancellation).ConfigureAwait(false)));

        // If a seed has exactly this silo's endpoint, the machine's name may denote another silo on this machine.
        IPAddress own = settings.Address.Address;
        bool isListed = seeds.Exists(seed => seed.Silo.Port == settings.Address.Port && seed.Addresses is [var only] && only.Equals(own));
        List<IPEndPoint> others = [];
        bool isFirst = settings.Silos.Count == 0;
        int unknown = seeds.Count(static seed => seed.Addresses.Length == 0);
        foreach ((HostPort silo, IPAddress[] resolved) in seeds)
        {
            IPAddress[] addresses = isListed ? resolved : OwnHostName.OfSeed(silo.Host, resolved, own);
            bool isOwn = silo.Port == settings.Address.Port && (addresses.Contains(own) || IsNamedLikeThis(silo.Host, addresses));
            if (silo == settings.Silos[0])
                isFirst = isOwn && (addresses.Length <= 1 || Election is not null);
            others.AddRange(addresses.Select(address => new IPEndPoint(address, silo.Port)).Where(at => !at.Equals(settings.Address) && !others.Contains(at)));
        }

        return (others, isFirst, 1 + others.Count + unknown);
    }

    /// <summary>Matches by machine name, because some platforms publish a host's DNS name only after the host is ready.</summary>
    private static bool IsNamedLikeThis(string host, IPAddress[] addresses) => addresses.Length == 0 && host.Split('.')[0].Equals(Environment.MachineName, StringComparison.OrdinalIgnoreCase);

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
