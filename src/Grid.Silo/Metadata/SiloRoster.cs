using Grid.Silo.Membership;

namespace Grid.Silo.Metadata;

/// <summary>A silo that has not been declared dead.</summary>
/// <param name="Silo">The address, including the generation.</param>
/// <param name="IsJoining">Whether the silo has yet to read the cluster metadata. It does so after it becomes active.</param>
internal readonly record struct RosterSilo(string Silo, bool IsJoining)
{
    public string Endpoint => SiloAddress.FromParsableString(Silo).Endpoint.ToString();
}

/// <summary>Reaches all silos, for changes that no silo may miss.</summary>
internal interface ISiloRoster
{
    /// <summary>
    /// Reads the other silos from the membership table, including suspended ones. A silo that is missing or joining will see every write
    /// to the cluster metadata that completed before this call.
    /// </summary>
    Task<RosterSilo[]> ReadAsync();
}

/// <inheritdoc/>
internal sealed class SiloRoster(IMembershipTable table, SiloMembership membership) : ISiloRoster
{
    /// <remarks>A refresh of Orleans' view would not do, because it can share a read that began earlier.</remarks>
    public async Task<RosterSilo[]> ReadAsync()
    {
        MembershipTableData? read = null;
        await StoreAttempt.RunAsync(async cancellation => read = await table.ReadAllAsync(cancellation), StoreAttempt.TimeMax);
        return [.. read!.Members
            .Select(static row => row.Item1)
            .Where(row => row.Status != SiloStatus.Dead && !membership.Current.Excluded.Contains(row.SiloAddress))
            .Select(static row => new RosterSilo(row.SiloAddress.ToParsableString(), row.Status < SiloStatus.Active))
            .Where(silo => silo.Silo != membership.Local)];
    }
}
