using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Replication.Consensus;

namespace Grid.Silo.Metadata.Consensus;

/// <summary>Stops a silo from starting with a copy of the data directory of a running silo, which would make them one voter.</summary>
/// <remarks>
/// Runs before the silo accepts connections, and sends only requests that change nothing. A handshake would already redirect the other
/// silos' requests for this voter to the copy.
/// </remarks>
internal sealed class DuplicateVoterCheck(RegisterNode node) : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>Before Orleans opens the silo port.</summary>
    private const int Stage = ServiceLifecycleStage.RuntimeInitialize - 100;

    /// <summary>How often a silo is asked that accepted the connection but did not answer in time.</summary>
    private const int MaxAttempts = 3;

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (node.Voter.IsDurable)
            lifecycle.Subscribe(nameof(DuplicateVoterCheck), Stage, RunAsync);
    }

    /// <summary>Asks the configured silos, the voters that this one remembers, and the members that any of them knows.</summary>
    /// <exception cref="OrleansConfigurationException">One of them has this silo's voter id.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        HostPort[] known = [.. node.Settings.Silos.Union(AddressesOf(node.Voter.Set))];
        HostPort[][] members = await Task.WhenAll(known.Select(async silo =>
            await CheckAsync(silo, cancellation).ConfigureAwait(false)
                ? await node.Peers.ListMembersAsync(silo, cancellation).ConfigureAwait(false)
                : [])).ConfigureAwait(false);
        IEnumerable<HostPort> others = members.SelectMany(static silos => silos).Except(known);
        await Task.WhenAll(others.Select(silo => CheckAsync(silo, cancellation))).ConfigureAwait(false);
    }

    private static IEnumerable<HostPort> AddressesOf(VoterSet? set) =>
        (set?.Voters ?? []).Select(static voter => HostPort.Parse(voter.Address, ConnectionText.SiloPort)).OfType<HostPort>();

    /// <returns>True if the silo answered.</returns>
    private async Task<bool> CheckAsync(HostPort silo, CancellationToken cancellation)
    {
        if (silo.ToString() == node.Settings.Address.ToString())
            return false;
        for (int attempt = 1; ; attempt++)
        {
            Guid? id = await node.Peers.IdentifyAsync(silo, cancellation).ConfigureAwait(false);
            if (id == node.Voter.Id)
                throw DataDirectoryErrors.Duplicated(node.Settings.Folder!, silo.ToString());
            if (id is not null || attempt == MaxAttempts || !node.Peers.IsOpen(silo))
                return id is not null;
        }
    }
}
