using System.Net;
using Grid.Client.Hosting;
using Grid.Replication.Consensus;
using Grid.Replication.Recovery;

namespace Grid.Consensus;

/// <summary>Collects the input of a <see cref="CacheRecovery"/>. Not thread-safe.</summary>
/// <param name="node">This silo's node.</param>
internal sealed class RecoverySurveyor(RegisterNode node)
{
    /// <summary>The handshakes of the last survey by address, including this silo's own.</summary>
    public Dictionary<string, VoterHandshake> Handshakes { get; private set; } = [];

    /// <summary>Contacts the voters and the members.</summary>
    /// <param name="set">The newest voter set.</param>
    /// <param name="members">The rows of the membership table.</param>
    /// <param name="cancellation">Cancels the survey.</param>
    public async Task<RecoverySurvey> SurveyAsync(VoterSet set, IReadOnlyCollection<ClusterMember> members, CancellationToken cancellation)
    {
        string own = node.Settings.Address.ToString();
        Dictionary<string, string> living = members
            .Where(static member => member.Status != SiloStatus.Dead)
            .ToDictionary(static member => member.SiloAddress.ToParsableString(), AddressOf);
        string[] others = [.. set.Voters.Select(static voter => voter.Address).Union(living.Values).Except([own])];
        Contact[] contacts = await Task.WhenAll(others.Select(silo => ContactAsync(silo, cancellation))).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        Handshakes = contacts.Where(static silo => silo.Handshake is not null)
            .ToDictionary(static silo => silo.Address, static silo => silo.Handshake!);
        Handshakes[own] = node.VoterHandshake;
        return new RecoverySurvey(
            Handshakes.ToDictionary(static silo => silo.Key, silo => Describe(silo.Value)),
            Vacant: [.. contacts.Where(static silo => silo.IsVacant).Select(static silo => silo.Address)],
            living,
            Dead: [.. members.Select(AddressOf).Except(living.Values)]);
    }

    private static string AddressOf(ClusterMember member) => member.SiloAddress.Endpoint.ToString();

    private SurveyedSilo Describe(VoterHandshake silo) => new(
        silo.Voter.Id,
        node.IsMember(silo) ? silo.Set : null,
        silo.VotesIn,
        silo.IsLeaving || silo.IsDataless,
        silo.Recovery,
        node.IsForeign(silo));

    private async Task<Contact> ContactAsync(string address, CancellationToken cancellation)
    {
        IPEndPoint endpoint = IPEndPoint.Parse(address);
        HostPort silo = new(endpoint.Address.ToString(), endpoint.Port);
        VoterHandshake? handshake = await node.Peers.HandshakeAsync(silo, cancellation).ConfigureAwait(false);
        bool isVacant = handshake is null && await ClosedPorts.IsVacantAsync(endpoint, cancellation).ConfigureAwait(false);
        return new Contact(address, handshake, isVacant);
    }

    private sealed record Contact(string Address, VoterHandshake? Handshake, bool IsVacant);
}
