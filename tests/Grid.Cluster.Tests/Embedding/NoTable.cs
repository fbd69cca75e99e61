namespace Grid.Cluster.Tests.Embedding;

/// <summary>An application-defined membership table that is never called.</summary>
internal sealed class NoTable : IMembershipTable
{
    public Task InitializeMembershipTable(bool tryInitTableVersion) => throw Unused();

    public Task DeleteMembershipTableEntries(string clusterId) => throw Unused();

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => throw Unused();

    public Task<MembershipTableData> ReadRow(SiloAddress key) => throw Unused();

    public Task<MembershipTableData> ReadAll() => throw Unused();

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) => throw Unused();

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) => throw Unused();

    public Task UpdateIAmAlive(MembershipEntry entry) => throw Unused();

    private static NotSupportedException Unused() => new("This member is not used.");
}
