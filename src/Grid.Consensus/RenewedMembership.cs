using Grid.Replication.Consensus;

namespace Grid.Consensus;

/// <summary>Builds the membership table with which renewed metadata begins.</summary>
internal static class RenewedMembership
{
    /// <summary>Orleans ignores a table whose version is not above the one that it knows, and another silo may know a later one.</summary>
    private const int VersionMargin = 1000;

    /// <summary>Replaces the table among the surviving registers by the newest known one, in which the lost silos are dead.</summary>
    /// <param name="registers">The surviving registers.</param>
    /// <param name="node">This silo's node.</param>
    /// <param name="view">This silo's view, which can be newer than any table that it has read.</param>
    /// <param name="isLost">Returns whether the process of a row is gone, or must stop if it returns.</param>
    /// <param name="now">The current time.</param>
    public static void Apply(
        List<Register> registers, RegisterNode node, ClusterMembershipSnapshot view, Func<SiloAddress, bool> isLost, DateTime now)
    {
        Register[] stored = [.. registers.Where(static register => register.Key == RegisterMembershipTable.Key)];
        IEnumerable<MembershipRows?> tables = stored.Select(static register => RegisterMembershipTable.Rows(register.Value));
        if (tables.Append(node.LastMembership).OfType<MembershipRows>().MaxBy(static table => table.Version) is not { } newest)
            return;
        Dictionary<string, MembershipRow> rows = newest.Rows.ToDictionary(static row => row.Silo);
        foreach (ClusterMember member in view.Version.Value > newest.Version ? view.Members.Values : [])
        {
            string silo = member.SiloAddress.ToParsableString();
            MembershipRow row = rows.GetValueOrDefault(silo) ?? CreateRow(member, node.Settings, now);
            rows[silo] = row with { Status = member.Status.ToString() };
        }

        MembershipRows renewed = new()
        {
            Version = (int)Math.Max(newest.Version, view.Version.Value) + VersionMargin,
            Rows = [.. rows.Values.Select(row => isLost(SiloAddress.FromParsableString(row.Silo)) ? ToDead(row) : row)],
        };
        byte[] data = renewed.ToBytes();
        long version = stored.Max(static register => register.Value?.Version) ?? 0;
        registers.RemoveAll(stored.Contains);
        registers.Add(new Register(RegisterMembershipTable.Key, default, default, new RegisterValue(version + 1, Guid.NewGuid(), data)));
    }

    private static MembershipRow ToDead(MembershipRow row) => row with { Status = nameof(SiloStatus.Dead) };

    /// <summary>The view has no gateway port. Instances that share their silo port also share that one.</summary>
    private static MembershipRow CreateRow(ClusterMember member, RegisterSettings own, DateTime now) => new()
    {
        Silo = member.SiloAddress.ToParsableString(),
        Status = member.Status.ToString(),
        Name = member.Name,
        GatewayPort = member.SiloAddress.Endpoint.Port == own.Address.Port ? own.GatewayPort : 0,
        Started = now,
        Alive = now,
    };
}
