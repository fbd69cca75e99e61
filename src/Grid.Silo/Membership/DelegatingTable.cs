namespace Grid.Silo.Membership;

/// <summary>A membership table that passes every call to another one, unless a derived class overrides it.</summary>
internal abstract class DelegatingTable : CancellableTable
{
    /// <summary>Gets the table that receives the calls.</summary>
    protected abstract IMembershipTable Inner { get; }

    public override Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken) =>
        Inner.InitializeMembershipTableAsync(tryInitTableVersion, cancellationToken);

    public override Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken) => Inner.ReadAllAsync(cancellationToken);

    public override Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken) =>
        Inner.ReadRowAsync(key, cancellationToken);

    public override Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken) =>
        Inner.InsertRowAsync(entry, tableVersion, cancellationToken);

    public override Task<bool> UpdateRowAsync(
        MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken) =>
        Inner.UpdateRowAsync(entry, etag, tableVersion, cancellationToken);

    public override Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken) =>
        Inner.UpdateIAmAliveAsync(entry, cancellationToken);

    public override Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken) =>
        Inner.CleanupDefunctSiloEntriesAsync(beforeDate, cancellationToken);

    public override Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken) =>
        Inner.DeleteMembershipTableEntriesAsync(clusterId, cancellationToken);
}
