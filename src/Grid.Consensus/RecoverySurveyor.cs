using System.Net;
using Grid.Client.Hosting;
using Grid.Replication.Consensus;
using Grid.Replication.Recovery;

namespace Grid.Consensus;

/// <summary>Collects the input of a <see cref="CacheRecovery"/>. Not thread-safe.</summary>
/// <param name="node">This silo's node.</param>
/// <param name="name">The DNS name whose addresses decide, or null if only proof counts.</param>
internal sealed class RecoverySurveyor(RegisterNode node, HostPort? name)
{
    /// <summary>Longer than the first retransmission of a connection request.</summary>
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromMilliseconds(1200);

    private static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(2);

    private readonly HostLookup _lookup = new(node.Settings.Resolve);
    private readonly string _own = node.Settings.Address.ToString();
    private Task<HostAddresses>? _pendingLookup;
    private bool _hasLookupFailed;

    /// <summary>The last answer of DNS that had any address.</summary>
    public string[] Listed { get; private set; } = [];

    /// <summary>The handshakes of the last survey by address, including this silo's own.</summary>
    public Dictionary<string, VoterHandshake> Handshakes { get; private set; } = [];

    /// <summary>Updates <see cref="Listed"/>. A lookup that takes long counts as failed, and the next call waits for it again.</summary>
    public async Task ResolveAsync(CancellationToken cancellation)
    {
        if (name is not { } service)
            return;
        Task<HostAddresses> lookup = _pendingLookup ?? _lookup.ResolveAsync(service.Host, cancellation);
        await ((Task)lookup).WaitAsync(LookupTimeout, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _pendingLookup = lookup.IsCompleted ? null : lookup;
        IPAddress[] addresses = lookup.IsCompleted && await lookup.ConfigureAwait(false) is { Failure: null } answer ? answer.Addresses : [];

        // With two address families, the name lists each silo twice.
        addresses = Array.FindAll(addresses, address => address.AddressFamily == node.Settings.Address.AddressFamily);
        _hasLookupFailed = addresses.Length == 0;
        if (!_hasLookupFailed)
            Listed = [.. addresses.Distinct().Select(address => new IPEndPoint(address, service.Port).ToString())];
    }

    /// <summary>Contacts the voters, the members and the listed addresses.</summary>
    /// <param name="set">The voter set that this silo uses.</param>
    /// <param name="members">The rows of the membership table.</param>
    /// <param name="isDataless">Returns whether a member holds no data. Its address does not count toward a majority.</param>
    /// <param name="cancellation">Cancels the survey.</param>
    public async Task<RecoverySurvey> SurveyAsync(
        VoterSet set, IReadOnlyCollection<ClusterMember> members, Func<SiloAddress, bool> isDataless, CancellationToken cancellation)
    {
        IEnumerable<string> dataless =
            members.Where(member => member.Status != SiloStatus.Dead && isDataless(member.SiloAddress)).Select(AddressOf);
        string[] living = [.. members.Where(static member => member.Status != SiloStatus.Dead).Select(AddressOf).Distinct()];
        VoterSet?[] known = [set, node.Successor, node.Voter.Set, .. Handshakes.Values.Where(node.IsMember).Select(static silo => silo.Set)];
        VoterSet newest = known.OfType<VoterSet>().MaxBy(static one => one.Number)!;
        string[] others = [.. newest.Voters.Select(static voter => voter.Address).Union(living).Union(Listed).Except([_own])];
        Contact[] contacts = await Task.WhenAll(others.Select(silo => ContactAsync(silo, cancellation))).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        Handshakes = contacts.Where(static silo => silo.Handshake is not null)
            .ToDictionary(static silo => silo.Address, static silo => silo.Handshake!);
        Handshakes[_own] = node.VoterHandshake;
        return new RecoverySurvey
        {
            Set = newest,
            Responses = Handshakes.ToDictionary(static silo => silo.Key, silo => Describe(silo.Value)),
            Refusing = [.. contacts.Where(static silo => silo.Port == PortState.Refusing).Select(static silo => silo.Address)],
            Silent = [.. contacts.Where(static silo => silo.Port == PortState.Silent).Select(static silo => silo.Address)],
            Members = living,
            Dead = [.. members.Select(AddressOf).Except(living)],
            Listed = [.. Listed.Except(dataless)],
            HasLookupFailed = _hasLookupFailed,
        };
    }

    private static string AddressOf(ClusterMember member) => member.SiloAddress.Endpoint.ToString();

    private SurveyedSilo Describe(VoterHandshake silo) => new(
        silo.Voter.Id,
        node.IsMember(silo) ? silo.Set : null,
        silo.VotesIn,
        silo.IsLeaving || silo.IsDataless,
        node.IsForeign(silo) ? null : silo.Recovery);

    private async Task<Contact> ContactAsync(string address, CancellationToken cancellation)
    {
        IPEndPoint endpoint = IPEndPoint.Parse(address);
        HostPort silo = new(endpoint.Address.ToString(), endpoint.Port);
        if (await node.Peers.HandshakeAsync(silo, cancellation).ConfigureAwait(false) is { } handshake)
            return new Contact(address, handshake, PortState.Open);

        // The kernel accepts connections for a process that is only busy.
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(ProbeTimeout);
        return new Contact(address, null, await ClosedPorts.ProbeAsync(endpoint, deadline.Token).ConfigureAwait(false));
    }

    private sealed record Contact(string Address, VoterHandshake? Handshake, PortState Port);
}
