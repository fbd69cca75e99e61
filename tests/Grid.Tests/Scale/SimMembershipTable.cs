using System.Collections.Immutable;
using Grid.Replication.Consensus;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;

namespace Grid.Tests.Scale;

/// <summary>One version of the membership table.</summary>
internal sealed record TableContents(int Version, MembershipEntry[] Rows)
{
    public ClusterMembershipSnapshot Snapshot => field ??= new(
        Rows.ToImmutableDictionary(static row => row.SiloAddress, static row => new ClusterMember(row.SiloAddress, row.Status, row.SiloName)),
        new MembershipVersion(Version));
}

/// <summary>The membership table in one register. The register holds only the ID of a write, which stands for the rows.</summary>
internal sealed class SimMembershipTable(SimCluster cluster, SimRegisters registers) : CancellableTable
{
    private const string Key = "membership";

    /// <summary>The newest version that this silo has read or written.</summary>
    public TableContents Newest { get; private set; } = cluster.Tables[Guid.Empty];

    public override async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken)
    {
        Guid write = await ReadAsync();
        TableContents table = cluster.Tables[write];
        string tag = write.ToString();
        return new MembershipTableData(
            [.. table.Rows.Select(row => Tuple.Create(WithHeartbeat(row), tag))], new TableVersion(table.Version, tag));
    }

    public override Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken) =>
        UpdateRowAsync(entry, tableVersion.VersionEtag, tableVersion, cancellationToken);

    /// <summary>Like the product's table, reads the register again before it writes.</summary>
    public override async Task<bool> UpdateRowAsync(
        MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken)
    {
        Guid expected = await ReadAsync();
        if (expected != Guid.Parse(etag))
            return false;
        RegisterWrite write = new(expected, cluster.World.Random.NextGuid(), ReadOnlyMemory<byte>.Empty);
        IEnumerable<MembershipEntry> others = cluster.Tables[expected].Rows.Where(row => !row.SiloAddress.Equals(entry.SiloAddress));
        cluster.Tables[write.Write] = new TableContents(tableVersion.Version, [.. others, entry]);
        return Note(await registers.ProposeAsync(Key, write)) == write.Write;
    }

    public override Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken)
    {
        cluster.Heartbeats[entry.SiloAddress] = entry.IAmAliveTime;
        return Task.CompletedTask;
    }

    public override Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public override Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public override Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public override Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    private async Task<Guid> ReadAsync() => Note(await registers.ProposeAsync(Key, null));

    private Guid Note(RegisterValue? value)
    {
        Guid write = value?.Write ?? Guid.Empty;
        if (cluster.Tables[write].Version > Newest.Version)
            Newest = cluster.Tables[write];
        return write;
    }

    private MembershipEntry WithHeartbeat(MembershipEntry row)
    {
        MembershipEntry shown = HeartbeatTimes.Copy(row);
        shown.IAmAliveTime = cluster.Heartbeats.GetValueOrDefault(row.SiloAddress, row.IAmAliveTime);
        return shown;
    }
}
