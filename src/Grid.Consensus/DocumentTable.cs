namespace Grid.Consensus;

/// <summary>A membership table as it was read.</summary>
/// <param name="Rows">The rows and their version.</param>
/// <param name="Tag">The ETag of the table and of every row.</param>
/// <param name="HeartbeatTicks">The latest heartbeat time of each silo, used if it is newer than the silo's row.</param>
internal sealed record MembershipDocument(MembershipRows Rows, string Tag, IReadOnlyDictionary<string, long> HeartbeatTicks);

/// <summary>An Orleans membership table that is stored as one value, so that the rows and the version change atomically.</summary>
internal abstract class DocumentTable : IMembershipTable
{
    /// <summary>Returns the next rows, or null if the change doesn't apply.</summary>
    protected delegate IReadOnlyList<MembershipRow>? RowChange(IReadOnlyList<MembershipRow> rows);

    public abstract Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken);

    public abstract Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken);

    public async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken)
    {
        MembershipDocument read = await ReadAsync(cancellationToken).ConfigureAwait(false);
        return read.Rows.ToTable(read.Tag, read.HeartbeatTicks);
    }

    public async Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken)
    {
        MembershipTableData table = await ReadAllAsync(cancellationToken).ConfigureAwait(false);
        return new MembershipTableData([.. table.Members.Where(member => member.Item1.SiloAddress.Equals(key))], table.Version);
    }

    public Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken)
    {
        MembershipRow added = MembershipRow.From(entry);
        return ChangeAsync(tableVersion, rows => rows.Any(row => row.Silo == added.Silo) ? null : [.. rows, added], cancellationToken);
    }

    /// <summary>Every row has the same ETag as the table version.</summary>
    public Task<bool> UpdateRowAsync(MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken) =>
        etag == tableVersion.VersionEtag
            ? ChangeAsync(tableVersion, rows => Replace(rows, MembershipRow.From(entry)), cancellationToken)
            : Task.FromResult(false);

    public async Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken)
    {
        MembershipTableData table = await ReadAllAsync(cancellationToken).ConfigureAwait(false);
        HashSet<string> defunct = [.. table.Members
            .Select(static member => member.Item1)
            .Where(entry => entry.Status == SiloStatus.Dead && LastUpdate(entry) < beforeDate.UtcDateTime)
            .Select(static entry => entry.SiloAddress.ToParsableString())];
        if (defunct.Count == 0)
            return;
        await ChangeAsync(table.Version.Next(), rows => [.. rows.Where(row => !defunct.Contains(row.Silo))], cancellationToken)
            .ConfigureAwait(false);
    }

    public async Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken)
    {
        MembershipTableData table = await ReadAllAsync(cancellationToken).ConfigureAwait(false);
        await ChangeAsync(table.Version.Next(), static _ => [], cancellationToken).ConfigureAwait(false);
    }

    Task<MembershipTableData> IMembershipTable.ReadAll() => ReadAllAsync(CancellationToken.None);

    Task<MembershipTableData> IMembershipTable.ReadRow(SiloAddress key) => ReadRowAsync(key, CancellationToken.None);

    Task IMembershipTable.InitializeMembershipTable(bool tryInitTableVersion) =>
        InitializeMembershipTableAsync(tryInitTableVersion, CancellationToken.None);

    Task IMembershipTable.DeleteMembershipTableEntries(string clusterId) =>
        DeleteMembershipTableEntriesAsync(clusterId, CancellationToken.None);

    Task IMembershipTable.CleanupDefunctSiloEntries(DateTimeOffset beforeDate) =>
        CleanupDefunctSiloEntriesAsync(beforeDate, CancellationToken.None);

    Task<bool> IMembershipTable.InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        InsertRowAsync(entry, tableVersion, CancellationToken.None);

    Task<bool> IMembershipTable.UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        UpdateRowAsync(entry, etag, tableVersion, CancellationToken.None);

    Task IMembershipTable.UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry, CancellationToken.None);

    /// <summary>Reads the latest table.</summary>
    protected abstract Task<MembershipDocument> ReadAsync(CancellationToken cancellation);

    /// <summary>Changes the rows if the table is still the one that <paramref name="next"/> was derived from.</summary>
    protected abstract Task<bool> ChangeAsync(TableVersion next, RowChange change, CancellationToken cancellation);

    /// <summary>Returns the time of a row's last change as Orleans computes it. For a dead silo, that is its last vote.</summary>
    private static DateTime LastUpdate(MembershipEntry entry) =>
        (entry.SuspectTimes ?? []).Select(static vote => vote.Item2).Append(entry.StartTime).Append(entry.IAmAliveTime).Max();

    private static IReadOnlyList<MembershipRow>? Replace(IReadOnlyList<MembershipRow> rows, MembershipRow next) =>
        rows.Any(row => row.Silo == next.Silo) ? [.. rows.Select(row => row.Silo == next.Silo ? next : row)] : null;
}
