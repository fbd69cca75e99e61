using System.Collections.Concurrent;
using Grid.Client.Contracts.Operator;
using Grid.Node.Copies;
using Grid.Replication.Layout;
using Grid.Resp.Hosting;
using Grid.Silo.Events;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Grid.Silo.Resp;
using Grid.Silo.Telemetry;
using Grid.Storage;
using Orleans.Runtime.Services;

namespace Grid.Silo.Features;

/// <summary>Finds the silos that have a Redis port, and calls their <see cref="IRespPeerService"/>.</summary>
internal sealed class RespCluster(
    IServiceProvider services,
    SiloMembership membership,
    SiloFactsCache facts,
    SiloRole role,
    GridSettings settings,
    ILocalSiloDetails local,
    CopyHost copies,
    OperationMeter operations,
    PagePool pages,
    TimeProvider time) : GrainServiceClient<IRespPeerService>(services), IRespDiscovery
{
    private static readonly TimeSpan MembershipPollPeriod = TimeSpan.FromMilliseconds(50);

    /// <summary>The addresses of the other silos. A result is null if the silo didn't respond.</summary>
    private readonly ConcurrentDictionary<string, Task<RespAddresses?>> _addresses = new(StringComparer.Ordinal);
    private readonly RespAddresses _own = RespAddresses.Of(settings.Current, local.SiloAddress.Endpoint.Address);
    private volatile Topology? _topology;

    /// <summary>The last topology for which every silo had reported its addresses. It holds until its inputs change.</summary>
    private volatile FinalTopology? _final;

    public Topology Topology => _topology ?? Refresh();

    public bool HasSuspendedSilos => membership.Current.Suspended.Count > 0;

    private IEnumerable<string> Others => membership.Current.Reachable.Where(silo => silo != membership.Local);

    public Topology Refresh()
    {
        Inputs inputs = new(facts.Standings, facts.Changes, role.Leaves);
        if (_final is { } final && final.Inputs == inputs)
            return _topology = final.Topology;
        bool isFinal = Others.All(silo => AddressesOfAsync(silo) is { IsCompletedSuccessfully: true, Result: not null });
        Topology topology = Build(inputs.Standings, inputs.Leaves);
        _final = isFinal ? new FinalTopology(inputs, topology) : null;
        return topology;
    }

    private Topology Build(Standings standings, bool leaves)
    {
        foreach (string gone in _addresses.Keys.Except(membership.Current.Alive))
            _addresses.TryRemove(gone, out _);
        RespNode own = _own.ToNode(membership.Local, leaves, standings);
        RespNode[] nodes = [.. Others
            .Select(silo => AddressesOfAsync(silo) is { IsCompletedSuccessfully: true, Result: { Port: not 0 } addresses }
                ? addresses.ToNode(silo, facts.Of(silo).Leaving, standings)
                : null)
            .OfType<RespNode>()
            .Append(own)
            .OrderBy(static node => SiloAddress.FromParsableString(node.Silo).Generation)
            .ThenBy(static node => node.Silo, StringComparer.Ordinal)];
        return _topology is { } known && known.Nodes.SequenceEqual(nodes) ? known : _topology = new Topology(nodes, own);
    }

    public async Task<Topology> DiscoverAsync()
    {
        await Task.WhenAll(Others.Select(AddressesOfAsync)).ConfigureAwait(false);
        return Refresh();
    }

    public SiloUsage GetUsage()
    {
        string[] databases = settings.Current.RespKeyspaces;
        HashSet<string> populated = new(StringComparer.Ordinal);
        List<KeyspaceReport> reports = KeyspaceCensus.Of(copies, operations, name: null, populated);
        reports.RemoveAll(report => !databases.Contains(report.Name));
        return new SiloUsage(
            pages.Memory.UsedBytes,
            pages.Memory.LimitBytes,
            reports.Sum(static report => report.DataBytes),
            reports.Sum(static report => report.Hits),
            reports.Sum(static report => report.Misses),
            reports.Sum(static report => report.Expired),
            reports.Sum(static report => report.Evicted))
        {
            Keys = reports.Sum(static report => report.Entries),
            EmptyDatabases = Array.FindAll(databases, keyspace => !populated.Contains(keyspace)),
            ClusterSilos = membership.Current.Alive.Count,
        };
    }

    public async Task<(string Silo, byte[]? Reply)[]> AskOthersAsync(byte[] request, TimeSpan timeout)
    {
        (string Silo, byte[]? Reply)?[] replies = await Task.WhenAll(Others.Select(silo => AskAsync(silo, request, timeout))).ConfigureAwait(false);
        return [.. replies.OfType<(string, byte[]?)>()];
    }

    public async Task<byte[]?> AskOneAsync(string silo, byte[] request, TimeSpan timeout) =>
        Others.Contains(silo) ? (await AskAsync(silo, request, timeout).ConfigureAwait(false))?.Reply : null;

    /// <returns>Null if the silo has no port or has left.</returns>
    private async Task<(string Silo, byte[]? Reply)?> AskAsync(string silo, byte[] request, TimeSpan timeout)
    {
        long startedAt = time.GetTimestamp();
        Task<byte[]?> asking = SendAsync(silo, request);
        while (true)
        {
            // A failed call isn't repeated, because it may have run. Its silo has usually stopped, which the membership soon shows.
            Task waiting = asking is { Exception: null, IsCanceled: false }
                ? asking.WaitAsync(MembershipPollPeriod, time)
                : Task.Delay(MembershipPollPeriod, time);
            await waiting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (asking.IsCompletedSuccessfully)
                return await asking.ConfigureAwait(false) is { } reply ? (silo, reply) : null;
            if (!Others.Contains(silo))
                return null;
            if (time.GetElapsedTime(startedAt) >= timeout)
                return (silo, null);
        }
    }

    private async Task<byte[]?> SendAsync(string silo, byte[] request)
    {
        RespAddresses addresses = await AddressesOfAsync(silo).ConfigureAwait(false) ?? throw new TimeoutException();
        return addresses.Port == 0 ? null : await At(silo).AskAsync(request).ConfigureAwait(false);
    }

    private Task<RespAddresses?> AddressesOfAsync(string silo) =>
        _addresses.TryGetValue(silo, out Task<RespAddresses?>? known) && known is not { IsCompleted: true, Result: null }
            ? known
            : _addresses[silo] = DescribeAsync(silo);

    private async Task<RespAddresses?> DescribeAsync(string silo)
    {
        try
        {
            if (facts.Find(silo) is null)
                await facts.RefreshAsync().ConfigureAwait(false);
            return facts.Find(silo) is null ? null : await At(silo).DescribeAsync().ConfigureAwait(false);
        }
        catch (Exception)
        {
            // Remote exceptions keep their type. The next call asks again.
            return null;
        }
    }

    private IRespPeerService At(string silo) => GetGrainService(SiloAddress.FromParsableString(silo));

    private readonly record struct Inputs(Standings Standings, long Changes, bool Leaves);

    private sealed record FinalTopology(Inputs Inputs, Topology Topology);
}
