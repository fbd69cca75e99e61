namespace Grid.Silo.Membership;

/// <summary>Marks the row of a silo without data, so that a silo that starts after its death does not wait for its copies.</summary>
/// <remarks>A provider that does not store role names drops the mark, which costs one wait of <c>Grid:NodeLeftDelayMs</c>.</remarks>
/// <param name="table">The inner table.</param>
/// <param name="own">This silo's address.</param>
internal sealed class DatalessRow(IMembershipTable table, Lazy<SiloAddress> own) : DelegatingTable
{
    private const string RoleName = "grid-no-data";

    protected override IMembershipTable Inner => table;

    /// <summary>Returns whether a row is that of a silo without data.</summary>
    public static bool IsMarked(MembershipEntry row) => row.RoleName == RoleName;

    public override Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken) =>
        table.InsertRowAsync(Mark(entry), tableVersion, cancellationToken);

    public override Task<bool> UpdateRowAsync(
        MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken) =>
        table.UpdateRowAsync(Mark(entry), etag, tableVersion, cancellationToken);

    private MembershipEntry Mark(MembershipEntry entry)
    {
        if (entry.SiloAddress.Equals(own.Value))
            entry.RoleName = RoleName;
        return entry;
    }
}
